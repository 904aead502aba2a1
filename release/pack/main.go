// Command pack writes the files of a folder to standard output as a tar.gz. Unlike tar and gzip, it
// writes the same bytes on every machine: files belong to root, and have the time SOURCE_DATE_EPOCH.
package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"log"
	"os"
	"strconv"
	"time"
)

func main() {
	log.SetFlags(0)
	seconds, err := strconv.ParseInt(os.Getenv("SOURCE_DATE_EPOCH"), 10, 64)
	if err != nil || len(os.Args) != 2 {
		log.Fatal("usage: SOURCE_DATE_EPOCH=SECONDS pack FOLDER")
	}
	if err := pack(os.Stdout, os.DirFS(os.Args[1]), time.Unix(seconds, 0)); err != nil {
		log.Fatal(err)
	}
}

func pack(out io.Writer, folder fs.FS, modified time.Time) error {
	compressed := gzip.NewWriter(out)
	archive := tar.NewWriter(compressed)
	err := fs.WalkDir(folder, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, err := fs.ReadFile(folder, name)
		if err != nil {
			return err
		}
		header := &tar.Header{Name: name, Size: info.Size(), Mode: 0o644, ModTime: modified, Uname: "root", Gname: "root"}
		if info.Mode()&0o100 != 0 {
			header.Mode = 0o755
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		_, err = archive.Write(content)
		return err
	})
	return errors.Join(err, archive.Close(), compressed.Close())
}
