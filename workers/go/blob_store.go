package orbit

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
)

// BlobStore holds bytes under their SHA-256. It must be safe for concurrent use.
type BlobStore interface {
	// Put writes atomically and durably. It overwrites an existing blob, which renews its age.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an error that matches [fs.ErrNotExist] if the store is available and has no such blob.
	Get(ctx context.Context, name string) ([]byte, error)
	// String names the store in error messages.
	String() string
}

// FolderStore is a folder that all workers and clients share. It is never created, because a missing one may be
// unmounted.
type FolderStore struct {
	Path string
	// Marker is an optional file in the folder, without which every read and write fails. It tells a share from the
	// empty local folder that is left when it is unmounted.
	Marker string
}

func (f FolderStore) String() string { return f.Path }

// Put implements [BlobStore].
func (f FolderStore) Put(_ context.Context, name string, data []byte) error {
	if err := f.checkMounted(); err != nil {
		return err
	}
	partial := filepath.Join(f.Path, rand.Text()+".partial")
	file, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return err
	}
	defer os.Remove(partial)
	_, err = file.Write(data)
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := os.Rename(partial, filepath.Join(f.Path, name)); err != nil {
		return err
	}
	if runtime.GOOS != "windows" {
		folder, err := os.Open(f.Path)
		if err != nil {
			return err
		}
		if err := errors.Join(folder.Sync(), folder.Close()); err != nil {
			return err
		}
	}
	return f.checkMounted() // The share may have gone since the first check.
}

// Get implements [BlobStore].
func (f FolderStore) Get(_ context.Context, name string) ([]byte, error) {
	if err := f.checkMounted(); err != nil {
		return nil, err
	}
	data, err := os.ReadFile(filepath.Join(f.Path, name))
	if errors.Is(err, fs.ErrNotExist) {
		if outage := f.checkMounted(); outage != nil {
			return nil, outage
		}
	}
	return data, err
}

// checkMounted does not wrap its errors, which would look like a missing blob.
func (f FolderStore) checkMounted() error {
	if _, err := os.Stat(f.Path); err != nil {
		return errors.New(err.Error())
	}
	if f.Marker == "" {
		return nil
	}
	marker := filepath.Join(f.Path, f.Marker)
	info, err := os.Stat(marker)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return fmt.Errorf("the marker file %s is missing; mount the share, or create the file on it", marker)
	}
	return err
}
