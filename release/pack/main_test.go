package main

import (
	"bytes"
	"io/fs"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSameBytes(t *testing.T) {
	packed := func(mode fs.FileMode, written int64) []byte {
		var out bytes.Buffer
		require.NoError(t, pack(&out, fstest.MapFS{"a/b": {Data: []byte("c"), Mode: mode, ModTime: time.Unix(written, 0)}}, time.Unix(1, 0)))
		return out.Bytes()
	}
	require.Equal(t, packed(0o775, 2), packed(0o700, 3), "neither the umask nor the time of the build counts")
	require.NotEqual(t, packed(0o700, 2), packed(0o600, 2), "a program stays one")
}
