// Package durable writes files so that the data survives a power failure.
package durable

import (
	"errors"
	"os"
	"path/filepath"
)

// Replace leaves either the old or the new content, whenever it is interrupted. It allows one writer at a time.
func Replace(path string, data []byte) error {
	temporary := path + ".tmp"
	if err := write(temporary, os.O_TRUNC, data); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return err
	}
	return syncFolderOf(path)
}

// Append creates the file if necessary. After an error, it tries to remove the part that it has written. It allows
// one writer at a time.
func Append(path string, data []byte) error {
	var size int64
	if info, err := os.Stat(path); err == nil {
		size = info.Size()
	} else if !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := write(path, os.O_APPEND, data); err != nil {
		_ = os.Truncate(path, size)
		return err
	}
	return syncFolderOf(path)
}

func write(path string, mode int, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|mode, 0o644)
	if err != nil {
		return err
	}
	if _, err = file.Write(data); err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

func syncFolderOf(path string) error {
	folder, err := os.Open(filepath.Dir(path))
	if err != nil {
		return err
	}
	return errors.Join(folder.Sync(), folder.Close())
}
