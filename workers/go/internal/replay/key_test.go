package replay

import (
	"strings"
	"testing"
)

// Open runs have recorded these values.
func TestStepIDsNeverChange(t *testing.T) {
	for name, want := range map[string]string{
		"charge": "charge", "sendEmail": "send_email", "send-email": "send_email", "HTTPGet2Go": "http_get2_go",
		"3ds": "_3ds", "é": "__4a99557e",
		strings.Repeat("a", 65): strings.Repeat("a", 55) + "_635361c4",
	} {
		if got := StepID(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestDigestsNeverChange(t *testing.T) {
	for input, canonical := range map[string]string{
		`"text"`: `"text"`, `[null,1]`: `[null,1]`,
		`{"b":[{"c":null}],"a":12345678901234567890,"d":null}`: `{"a":12345678901234567890,"b":[{}]}`,
	} {
		if got := Digest([]byte(input)); got != Hash(canonical) {
			t.Errorf("%s does not have the digest of %s", input, canonical)
		}
	}
	if got := Digest([]byte("null")) + Digest([]byte("1")); got != "6b86b273ff34fce19d6b804eff5a3f57" {
		t.Errorf("got %s", got)
	}
}

func TestFormerDigestsAreThoseOfUnescapedSeparators(t *testing.T) {
	for input, want := range map[string]string{
		`"text"`: "", `{"a":"\u2028"}`: "",
		`["\u2028\u2029","\\u2028"]`: Digest([]byte("[\"\u2028\u2029\"," + `"\\u2028"]`)),
	} {
		if got := FormerDigest([]byte(input)); got != want {
			t.Errorf("%s: got %q, want %q", input, got, want)
		}
	}
}
