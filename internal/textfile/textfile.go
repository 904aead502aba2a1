// Package textfile reads YAML and JSON as people save them. Its errors name the line and the cause,
// and never contain the content of a file, which may be secret.
package textfile

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
	"k8s.io/apimachinery/pkg/util/json"
)

// Read returns a text in UTF-8 with Unix line ends. With a byte order mark, it may be in UTF-16.
// Read stops at the limit.
func Read(r io.Reader, maxMiB int) ([]byte, error) {
	text, err := io.ReadAll(io.LimitReader(r, int64(maxMiB)<<20+1))
	if err != nil {
		return nil, err
	}
	if len(text) > maxMiB<<20 {
		return nil, fmt.Errorf("it is larger than %d MiB", maxMiB)
	}
	text, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	return lineEnd.ReplaceAll(text, []byte("\n")), err
}

var lineEnd = regexp.MustCompile(`\r\n?`)

// suspects are what editors and web pages put into a text, with a replacement that would parse.
var suspects = []struct {
	pattern         *regexp.Regexp
	repair, message string
}{
	{regexp.MustCompile(`[\x{A0}\x{2007}\x{202F}]`), " ", "a no-break space; replace it with a normal space"},
	{regexp.MustCompile(`[\x{A0}\x{2007}\x{202F}]`), "", "a no-break space; remove it"},
	{regexp.MustCompile(`(?m)(^|[ \t,{])(//.*|/\*(?s:.*?)\*/)`), "$1", "a comment with // or /*, which neither JSON nor YAML allows; remove it"},
	{regexp.MustCompile(`\t`), "  ", "a tab; indent with spaces"},
	{regexp.MustCompile(`(?m)^\t+`), "", "a tab; remove it"},
	{regexp.MustCompile(`[“”„‘’]`), `"`, "typographic quotes; replace them with straight ones"},
	{regexp.MustCompile(`[\x{200B}\x{FEFF}]`), "", "a zero-width space or a byte order mark; remove it"},
	{regexp.MustCompile("(?m)^```.*"), "", "a Markdown fence; remove it"},
	{regexp.MustCompile(`\x00`), "", "a NUL byte; save the file as UTF-8"},
}

// Parse returns the content of one document. toJSON is yaml.YAMLToJSON or its strict form.
func Parse(text []byte, toJSON func([]byte) ([]byte, error)) (any, error) {
	content, err := parse(text, toJSON)
	if err == nil {
		return content, nil
	}
	for _, s := range suspects {
		if _, after := parse(s.pattern.ReplaceAll(text, []byte(s.repair)), toJSON); after == nil || lineOf(after) > lineOf(err) && lineOf(err) > 0 {
			return nil, fmt.Errorf("line %d has %s", nearest(text, s.pattern, lineOf(err)), s.message)
		}
	}
	return nil, err
}

var (
	// syntaxError matches the errors of the parser that quote no value.
	syntaxError = regexp.MustCompile(`line (\d+): .*|(found|did not find|mapping|control characters|invalid [\w ]*UTF-8) [\w ,'<>}\]-]*$`)
	// damagedKey matches a key that has swallowed indentation, a comment or its quotes. That is valid
	// YAML, and its value would be ignored.
	damagedKey = regexp.MustCompile(`(^|:)[\x{A0}\x{2007}\x{202F}]|[\x{A0}\x{2007}\x{202F}]$|^[“„‘\x{200B}\x{FEFF}]|^//.*"|^/\*.*\*/ *["\w]+$`)
)

func parse(text []byte, toJSON func([]byte) ([]byte, error)) (content any, err error) {
	raw, err := toJSON(text)
	if err != nil {
		return nil, errors.New(cmp.Or(syntaxError.FindString(err.Error()), "it is neither YAML nor JSON"))
	}
	if err := json.Unmarshal(raw, &content); err != nil {
		return nil, err
	}
	if _, plain := content.(string); plain {
		return nil, errors.New("it is plain text")
	}
	if damaged(content) {
		return nil, errors.New("a key contains an invisible character, a comment or typographic quotes")
	}
	return content, nil
}

func damaged(content any) bool {
	object, _ := content.(map[string]any)
	for key, value := range object {
		if damagedKey.MatchString(key) || damaged(value) {
			return true
		}
	}
	list, _ := content.([]any)
	return slices.ContainsFunc(list, damaged)
}

// lineOf returns the line that an error of parse names, or 0.
func lineOf(err error) (line int) {
	if match := syntaxError.FindStringSubmatch(err.Error()); match != nil {
		line, _ = strconv.Atoi(match[1])
	}
	return line
}

// nearest returns the line of the last match up to a given line, or else of the first one after
// it: a parser often notices a mistake later.
func nearest(text []byte, pattern *regexp.Regexp, to int) (found int) {
	line, offset := 1, 0
	for _, match := range pattern.FindAllIndex(text, -1) {
		line, offset = line+bytes.Count(text[offset:match[0]], []byte("\n")), match[0]
		if found == 0 || line <= to {
			found = line
		}
	}
	return found
}
