package api

import (
	"os"
	"strings"
	"testing"

	"orbit-sdk/orbit/internal/gen/apipb"
)

func TestEveryMessageHasAnAlias(t *testing.T) {
	source, err := os.ReadFile("aliases.go")
	if err != nil {
		t.Fatal(err)
	}
	messages := apipb.File_orbit_api_v1_orbit_proto.Messages()
	for i := range messages.Len() {
		if name := string(messages.Get(i).Name()); !strings.Contains(string(source), "= apipb."+name+"\n") {
			t.Errorf("%s is missing; run go generate", name)
		}
	}
}
