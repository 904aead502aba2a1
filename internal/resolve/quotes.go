package resolve

import (
	"strings"
	"unicode"
)

// InTypographicQuotes reports whether a trimmed image begins or ends with such a quote.
func InTypographicQuotes(image string) bool {
	return image != strings.TrimFunc(image, func(r rune) bool { return unicode.In(r, unicode.Pi, unicode.Pf) })
}
