package orbit

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBlobsAreThoseOfThePythonSDK(t *testing.T) {
	const fromPython = `{"file":{"$blob":"2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824","size":5,"type":` +
		`"bytes"},"id":7,"page":{"text":{"$blob":"f688bc25dfa204d9f0d64550ce0677b90867975df3a1b30f163401c2396` +
		`20b3c","size":100002,"type":"json"},"title":"<a>"},"rows":{"$blob":"33792d5d33fe17df02855a04006d60b0` +
		`1743510b91e4f40d14202431ac2371c2","size":38891,"type":"json"}}`
	blobs := &Blobs{Store: FolderStore{Path: t.TempDir()}, ThresholdBytes: 64 << 10}
	var rows []any
	for n := range 2000 {
		rows = append(rows, map[string]any{"n": n, "a": nil})
	}
	page := map[string]string{"title": "<a>", "text": strings.Repeat("é", 50_000)}
	value := map[string]any{"id": 7, "file": NewBlob([]byte("hello")), "page": page, "rows": rows}
	saved := must(blobs.Save(t.Context(), value))
	equal(t, string(saved), fromPython)

	var loaded struct {
		File []byte
		Page map[string]string
		Rows Blob[[]struct{ N int }]
	}
	check(t, blobs.Load(t.Context(), saved, &loaded))
	equal(t, string(loaded.File), "hello")
	equal(t, loaded.Page["text"], page["text"])
	equal(t, loaded.Rows.Value()[1999].N, 1999)
}

func TestAnUnreadableBlobNeverReachesTheHandler(t *testing.T) {
	folder := t.TempDir()
	blobs := &Blobs{Store: FolderStore{Path: folder}}
	reference := string(must(blobs.Save(t.Context(), NewBlob([]byte("hello")))))
	name := nameOfBlob([]byte("hello"))
	handler := blobs.around(func(context.Context, []byte) ([]byte, error) { panic("the handler has run") })
	for _, c := range []struct{ old, new, code string }{
		{name, strings.Repeat("0", 64), "BLOB_MISSING"},
		{name, "../" + name, "BLOB_INVALID"},
		{`"size":5`, `"size":4`, "BLOB_ALTERED"},
		{`"size":5`, `"size":-1`, "BLOB_INVALID"},
		{`"size":5`, `"size":5,"url":1`, "BLOB_INVALID"},
		{`"size":5`, `"size":1099511627776`, "BLOB_TOO_LARGE"},
		{"bytes", "json", "BLOB_INVALID"},
	} {
		input := `{"files":[` + strings.Replace(reference, c.old, c.new, 1) + `]}`
		_, failure := handler.attempt(context.WithValue(t.Context(), taskKey{}, &Task{blobs: blobs}), []byte(input))
		equal(t, failure.Code, c.code)
		equal(t, failure.NonRetryable, c.code != "BLOB_MISSING")
		equal(t, failure.OutcomeUnknown, false)
		equal(t, strings.HasPrefix(failure.Message, "input.files[0]: "), c.code != "BLOB_TOO_LARGE")
	}
}

func TestAnUnmountedFolderIsAnOutage(t *testing.T) {
	folder, file := t.TempDir(), NewBlob([]byte{})
	reference := must((&Blobs{Store: FolderStore{Path: folder}}).Save(t.Context(), file))
	marked := &Blobs{Store: FolderStore{folder, ".mounted"}, RetryFor: -1}
	for _, blobs := range []*Blobs{marked, {Store: FolderStore{Path: filepath.Join(folder, "gone")}, RetryFor: -1}} {
		_, err := blobs.Save(t.Context(), file)
		equal(t, as[*RequestError](t, err).Code, "BLOB_UNAVAILABLE")
		equal(t, as[*RequestError](t, blobs.Load(t.Context(), reference, &file)).Code, "BLOB_UNAVAILABLE")
	}
	check(t, os.WriteFile(filepath.Join(folder, ".mounted"), nil, 0o600))
	check(t, marked.Load(t.Context(), reference, &file))
	equal(t, file.Value() != nil, true)
}

type failingStore struct {
	BlobStore
	failures int
}

func (s *failingStore) Put(ctx context.Context, name string, data []byte) error {
	if s.failures--; s.failures >= 0 {
		return errors.New("the disk is full")
	}
	return s.BlobStore.Put(ctx, name, data)
}

func TestAFailedWriteIsRetriedAndThenHasAnUnknownOutcome(t *testing.T) {
	store, file := &failingStore{FolderStore{Path: t.TempDir()}, 2}, must(encode(NewBlob([]byte("hello"))))
	write := func(blobs *Blobs) error {
		_, err := saveBlobs(context.WithValue(t.Context(), taskKey{}, &Task{blobs: blobs, maxDetails: 1 << 20}), file)
		return err
	}
	failure := as[*Failure](t, write(&Blobs{Store: store, RetryFor: -1}))
	equal(t, failure.Code == "BLOB_UNAVAILABLE" && failure.OutcomeUnknown && !failure.NonRetryable, true)
	check(t, write(&Blobs{Store: store}))
	wantError(t, write(&Blobs{Store: store, MaxBytes: 4}), "BLOB_TOO_LARGE")
}

func TestWrongBlobSettingsAreNamed(t *testing.T) {
	_, err := NewClient("127.0.0.1:1", ClientOptions{Blobs: &Blobs{}})
	wantError(t, err, "needs a Store")
	_, err = (&Blobs{Store: FolderStore{}, ThresholdBytes: 10}).Save(t.Context(), 1)
	wantError(t, err, "ThresholdBytes must be from 1024")
}

func TestAFunctionRefusesATypeThatWouldLoseAReference(t *testing.T) {
	reference := must(encode(BlobRef{strings.Repeat("0", 64), 5, "json"}))
	data := []byte(`{"pages":[` + string(reference) + `]}`)
	type pagesOf[T any] struct {
		Pages []T `json:"pages"`
	}
	wantError(t, decodeInFunction(data, &pagesOf[struct{ Text string }]{}), "value.pages[0] is a reference")
	for _, target := range []any{&pagesOf[Blob[string]]{}, &pagesOf[any]{}, &pagesOf[json.RawMessage]{}, &struct{}{}} {
		check(t, decodeInFunction(data, target))
	}
}
