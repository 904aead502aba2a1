package plugin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/cli-runtime/pkg/printers"
	"sigs.k8s.io/yaml"
)

// output is the flag -o.
type output struct {
	format  string
	allowed []string
}

func addOutput(cmd *cobra.Command, more ...string) *output {
	o := &output{allowed: append([]string{"json", "yaml"}, more...)}
	cmd.Flags().VarP(o, "output", "o", "one of "+strings.Join(o.allowed, ", "))
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(o.allowed, cobra.ShellCompDirectiveNoFileComp))
	return o
}

func (o *output) String() string { return o.format }
func (o *output) Type() string   { return "format" }

func (o *output) Set(text string) error {
	if o.format = strings.ToLower(text); text != "" && !slices.Contains(o.allowed, o.format) {
		return fmt.Errorf("must be one of %s", strings.Join(o.allowed, ", "))
	}
	return nil
}

func (o *output) forPeople() bool { return o.format == "" || o.format == "wide" }

// text returns where text for people goes. If a program reads standard output, it gets only the result.
func (o *output) text(streams genericiooptions.IOStreams) io.Writer {
	if o.forPeople() {
		return streams.Out
	}
	return streams.ErrOut
}

// print prints a result for programs, if -o asks for it.
func (o *output) print(out io.Writer, result any) error {
	if o.forPeople() {
		return nil
	}
	text, err := json.MarshalIndent(result, "", "    ")
	if err != nil {
		return err
	}
	switch o.format {
	case "json":
		text = append(text, '\n')
	case "yaml":
		text, err = yaml.JSONToYAML(text)
	default: // the result is an object
		object := &unstructured.Unstructured{}
		printer, err := (genericclioptions.NewPrintFlags("").WithDefaultOutput(o.format)).ToPrinter()
		if err := cmp.Or(err, object.UnmarshalJSON(text)); err != nil {
			return err
		}
		return printer.PrintObj(object, out)
	}
	_, written := out.Write(text)
	return cmp.Or(err, written)
}

// widthOf returns the number of columns of a terminal, and 0 for anything else.
func widthOf(out io.Writer) int {
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return 0
	}
	if width, _, err := term.GetSize(int(file.Fd())); err == nil && width > 1 {
		return width
	}
	return 80
}

// flat returns a text for one line of a terminal. Any user may have written the content of
// objects.
func flat(text string) string {
	return printers.EscapeTerminal(strings.Join(strings.Fields(text), " "))
}

// printLine prints a message. On a terminal, it wraps between words.
func printLine(out io.Writer, format string, args ...any) {
	fmt.Fprintln(out, wrap(fmt.Sprintf(format, args...), widthOf(out)))
}

// wrap flattens a text, and continues it on indented lines. A width of 0 is no limit.
func wrap(text string, width int) string {
	lines := []string{""}
	for word := range strings.FieldsSeq(flat(text)) {
		last := &lines[len(lines)-1]
		if width > 0 && *last != "" && utf8.RuneCountInString("  "+*last+" "+word) > width {
			lines = append(lines, word)
		} else {
			*last = strings.TrimSpace(*last + " " + word)
		}
	}
	return strings.Join(lines, "\n  ")
}

// printTable prints a header and rows, without the columns that are empty. The columns that do not
// fit on a terminal follow below each row: nothing is cut.
func printTable(out io.Writer, header []string, rows [][]string) error {
	const gap = 3
	table := append([][]string{header}, rows...)
	lines, below := make([]string, len(table)), make([][]string, len(table))
	width, used := widthOf(out), 0
	for column, title := range header {
		if !slices.ContainsFunc(rows, func(row []string) bool { return row[column] != "" }) {
			continue
		}
		widest := 0
		for _, row := range table {
			widest = max(widest, utf8.RuneCountInString(flat(row[column])))
		}
		for i, row := range table {
			if width == 0 || column == 0 || used+widest <= width {
				lines[i] += fmt.Sprintf("%-*s", widest+gap, cmp.Or(flat(row[column]), "-"))
			} else if i > 0 && row[column] != "" {
				below[i] = append(below[i], strings.ToLower(title)+": "+row[column])
			}
		}
		used += widest + gap
	}
	var text bytes.Buffer
	for i, line := range lines {
		if line != "" {
			fmt.Fprintln(&text, strings.TrimSpace(line))
		}
		if below[i] != nil {
			fmt.Fprintln(&text, "  "+wrap(strings.Join(below[i], "; "), width))
		}
	}
	_, err := text.WriteTo(out)
	return err
}

func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
