package orbit

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"
)

// encode omits HTML escapes, which would make a payload up to six times larger.
func encode(value any) ([]byte, error) {
	var buffer bytes.Buffer
	encoder := json.NewEncoder(&buffer)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(value); err != nil {
		return nil, err
	}
	if !utf8.Valid(buffer.Bytes()) {
		return nil, errors.New("json: invalid UTF-8")
	}
	return bytes.TrimSpace(buffer.Bytes()), nil
}

// decode keeps untyped numbers as json.Number, because float64 rounds large integers. Empty data means null.
func decode(data []byte, target any) error {
	if len(data) == 0 {
		data = []byte("null")
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode(target)
}

func validJSON(data []byte) bool { return json.Valid(data) && utf8.Valid(data) }
