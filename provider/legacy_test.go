package provider

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFenceErrorIsPermanent(t *testing.T) {
	require.True(t, IsPermanent(fmt.Errorf("bay-1: %w", &FenceError{Fence: 1, Known: 2})))
}

type plain string

func (plain) Replace(context.Context, Replacement) (string, error) { return "", nil }
func (plain) Poll(context.Context, string) (Progress, error)       { return Progress{}, nil }

type checking struct{ plain }

func (checking) Check(context.Context, Replacement) error { return nil }

func TestAsChecker(t *testing.T) {
	type wrapper struct{ Provider }
	type named struct {
		plain
		Provider Provider
	}
	inner := checking{"inner"}
	for name, test := range map[string]struct {
		provider Provider
		want     Checker
	}{
		"with Check":         {inner, inner},
		"without Check":      {plain(""), nil},
		"struct without":     {struct{ plain }{}, nil},
		"embedded":           {wrapper{inner}, inner},
		"wrapped twice":      {&wrapper{wrapper{inner}}, inner},
		"embedded twice":     {struct{ *wrapper }{&wrapper{inner}}, inner},
		"embedded, without":  {wrapper{plain("")}, nil},
		"embedded nil":       {wrapper{}, nil},
		"behind nil pointer": {struct{ *wrapper }{}, nil},
		"named field":        {named{Provider: inner}, nil},
	} {
		got, ok := AsChecker(test.provider)
		require.Equal(t, test.want, got, name)
		require.Equal(t, test.want != nil, ok, name)
	}
}
