package userdata

import (
	"encoding/base64"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"unbounded-cloud.io/hostformat/internal/resolve"
	"unbounded-cloud.io/hostformat/provider"
)

// Programs cut, split and escape what they quote. So a Redactor looks for pieces of these lengths, in
// bytes. User data has ordinary words, too, and a value below minSecret would match them.
const secretPiece, userDataPiece, minSecret = 8, 16, 4

// Redactor removes what a host was given from texts that people read. The zero value removes nothing.
type Redactor struct {
	// Incomplete says that the host may have been given other values. No text is safe then.
	Incomplete bool

	pieces map[string]int // the texts to remove, each with the length of its pieces
}

// AddSecret adds the values of a Secret.
func (r *Redactor) AddSecret(secret *corev1.Secret) {
	for _, raw := range secret.Data {
		if value := strings.TrimSpace(string(raw)); len(value) >= minSecret && len(value) <= provider.MaxUserDataBytes {
			quoted := strconv.QuoteToASCII(value)
			r.add(secretPiece, value, quoted[1:len(quoted)-1], url.QueryEscape(value), base64.RawStdEncoding.EncodeToString(raw))
		}
	}
}

// AddUserData adds user data, apart from the public names in it.
func (r *Redactor) AddUserData(data []byte, public ...string) {
	text := string(data)
	for _, name := range public {
		if len(name) >= secretPiece { // a shorter one may be part of a token by chance
			text = strings.ReplaceAll(text, name, "\x00")
		}
	}
	r.add(userDataPiece, text, base64.StdEncoding.EncodeToString(data))
}

func (r *Redactor) add(piece int, texts ...string) {
	if r.pieces == nil {
		r.pieces = map[string]int{}
	}
	for _, text := range texts {
		r.pieces[text] = min(piece, len(text))
	}
}

// Redact returns the text with [redacted] for all that was added. It cuts a text that no status holds.
func (r *Redactor) Redact(text string) string {
	if r.Incomplete && text != "" {
		return "(the text of the provider is not shown: it may quote user data that cannot be rendered again; ask the provider)"
	}
	text = resolve.Cut(text, 2048)
	hidden := make([]bool, len(text))
	for value, piece := range r.pieces {
		for at := 0; at+piece <= len(text); at++ {
			if strings.Contains(value, text[at:at+piece]) {
				for i := range piece {
					hidden[at+i] = true
				}
			}
		}
	}
	var safe strings.Builder
	for i := range len(text) {
		if !hidden[i] {
			safe.WriteByte(text[i])
		} else if i == 0 || !hidden[i-1] {
			safe.WriteString("[redacted]")
		}
	}
	return strings.ToValidUTF8(safe.String(), "")
}
