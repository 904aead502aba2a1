package userdata

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// tab stands for a tab while a text is parsed. PyYAML, with which cloud-init reads user data, never
// takes a tab for a space: it is a character like others, and allowed only in quotes, blocks of
// text and comments.
const tab = "\U0010FFFD"

// asPyYAML makes Go's parser treat tabs and escapes as PyYAML does, which has \/ and lacks \'.
var asPyYAML = strings.NewReplacer("\t", tab, `\\`, `\\`, "\\\t", `\\`+tab, `\/`, `\\/`, `\'`, `\q'`)

// gluedComment matches a comment right after the start of a block of text, which PyYAML refuses.
// With a letter in between, Go refuses it, too.
var gluedComment = regexp.MustCompile(`([|>][-+\d]*)#`)

// parseYAML returns the mapping that cloud-init loads from a text. Of duplicate keys, cloud-init
// uses only the last one, which is a mistake here.
func parseYAML(text string) (*yaml.Node, *mistake) {
	var document yaml.Node
	text = gluedComment.ReplaceAllString(asPyYAML.Replace(text), "${1}x#")
	decoder := yaml.NewDecoder(strings.NewReader(text))
	if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
		return &yaml.Node{Kind: yaml.MappingNode}, nil
	} else if err != nil {
		return nil, notYAML(err)
	}
	var second yaml.Node
	if err := decoder.Decode(&second); !errors.Is(err, io.EOF) {
		return nil, notYAML(cmp.Or(err, fmt.Errorf("line %d: a second document", second.Line)))
	}
	if err := document.Decode(&map[string]any{}); err != nil {
		return nil, notYAML(err)
	}
	return document.Content[0], checkNodes(&document, map[string]bool{})
}

// errorLine finds the line in an error of the YAML library.
var errorLine = regexp.MustCompile(`^[A-Za-z: \n]*line ([0-9]+):`)

const oneMapping = "it must be one YAML mapping without duplicate keys; write values of Secrets and Machines with the function quote"

// notYAML keeps only the line of an error, since the rest can quote the value of a Secret.
func notYAML(err error) *mistake {
	m := &mistake{rule: oneMapping}
	if found := errorLine.FindStringSubmatch(err.Error()); found != nil {
		m.line, _ = strconv.Atoi(found[1])
	}
	return m
}

// tags are those that a node of each kind may have.
var tags = map[yaml.Kind][]string{
	yaml.ScalarNode:   {"!!str", "!!binary", "!!int", "!!float", "!!bool", "!!null", "!!timestamp"},
	yaml.SequenceNode: {"!!seq"},
	yaml.MappingNode:  {"!!map"},
}

// checkNodes finds what Go loads and PyYAML does not.
func checkNodes(n *yaml.Node, anchors map[string]bool) *mistake {
	plain := n.Kind == yaml.ScalarNode && n.Style&^yaml.TaggedStyle == 0
	switch {
	case n.Anchor != "" && anchors[n.Anchor]:
		return &mistake{n.Line, "an anchor may be defined only once; rename it"}
	case n.Style&yaml.TaggedStyle != 0 && !slices.Contains(tags[n.Kind], n.Tag),
		plain && (strings.Contains(n.Value, tab) || n.Style == 0 && impossible(n.Value)):
		return &mistake{n.Line, "cloud-init cannot read this value; put it in quotes, or use the function quote"}
	}
	anchors[n.Anchor] = true
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && child.Tag == "!!merge" {
			continue
		}
		if m := checkNodes(child, anchors); m != nil {
			return m
		}
	}
	return nil
}

// What PyYAML makes of values without quotes. It follows YAML 1.1.
var (
	boolean   = regexp.MustCompile(`^(yes|Yes|YES|no|No|NO|true|True|TRUE|false|False|FALSE|on|On|ON|off|Off|OFF)$`)
	integer   = regexp.MustCompile(`^[-+]?(0b[01_]+|0x[\da-fA-F_]+|0[0-7_]*|[1-9][\d_]*(:[0-5]?\d)*)$`)
	float     = regexp.MustCompile(`^(([-+]?\d[\d_]*\.|\.\d)[\d_]*([eE][-+]\d+)?|[-+]?\d[\d_]*(:[0-5]?\d)+\.[\d_]*|[-+]?\.([Ii]nf|INF)|\.(nan|NaN|NAN))$`)
	timestamp = regexp.MustCompile(`^(?:(\d{4}-\d\d-\d\d)|(\d{4}-\d\d?-\d\d?)(?:[Tt]|[ \t]+)(\d\d?:\d\d:\d\d)(?:\.\d*)?(?:[ \t]*(?:Z|[-+]\d\d?(?::\d\d)?))?)$`)
	operator  = regexp.MustCompile(`^(=|<<|[-+]?0[bx]_+)$`)
)

// impossible reports whether a text without quotes is an operator, a number without digits or a
// date that does not exist.
func impossible(text string) bool {
	if at := timestamp.FindStringSubmatch(text); at != nil {
		_, err := time.Parse("2006-1-2 15:4:5", at[1]+at[2]+" "+cmp.Or(at[3], "0:0:0"))
		return err != nil
	}
	return operator.MatchString(text)
}

// isText reports whether PyYAML reads a node as a string.
func isText(n *yaml.Node) bool {
	if n.Kind != yaml.ScalarNode || n.Style != 0 || isNull(n) {
		return n.Tag == "!!str"
	}
	return !boolean.MatchString(n.Value) && !integer.MatchString(n.Value) && !float.MatchString(n.Value) && !timestamp.MatchString(n.Value)
}

func isNull(n *yaml.Node) bool    { return n.Tag == "!!null" }
func isList(n *yaml.Node) bool    { return n.Kind == yaml.SequenceNode }
func isMapping(n *yaml.Node) bool { return n.Kind == yaml.MappingNode }

// children returns the content of a node, with aliases resolved.
func children(n *yaml.Node) (nodes []*yaml.Node) {
	for _, child := range n.Content {
		nodes = append(nodes, cmp.Or(child.Alias, child))
	}
	return nodes
}

type entry struct{ key, value *yaml.Node }

// entries returns those of a mapping, including what the key << merges into it.
func entries(mapping *yaml.Node) (all []entry) {
	var merged []*yaml.Node
	for pair := range slices.Chunk(children(mapping), 2) {
		switch key, value := pair[0], pair[1]; {
		case key.Tag != "!!merge":
			all = append(all, entry{key, value})
		case isList(value):
			merged = children(value)
		default:
			merged = []*yaml.Node{value}
		}
	}
	for _, other := range merged {
		for _, e := range entries(other) {
			if valueOf(all, e.key.Value) == nil {
				all = append(all, e)
			}
		}
	}
	return all
}

func valueOf(entries []entry, key string) *yaml.Node {
	for _, e := range entries {
		if e.key.Value == key {
			return e.value
		}
	}
	return nil
}
