package schema

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Conflict describes the first place, below path, where values of the schema given do not fill a type with the schema
// wanted. It is empty if they may fit. Null fits everything, and names ignore case, as in encoding/json.
func Conflict(path string, given, wanted Schema) string {
	givenType, wantedType := typeOf(given), typeOf(wanted)
	switch {
	case givenType == "" || wantedType == "" || isNumeric(givenType) && isNumeric(wantedType):
		return ""
	case givenType != wantedType:
		return fmt.Sprintf("%s is of the type %s, not %s", path, givenType, wantedType)
	case givenType == "array":
		return Conflict(path+"[]", child(given, "items"), child(wanted, "items"))
	case given["properties"] == nil:
		return Conflict(path+"[]", child(given, "additionalProperties"), child(wanted, "additionalProperties"))
	}
	givenFields, wantedFields := child(given, "properties"), child(wanted, "properties")
	givenNames := slices.Sorted(maps.Keys(givenFields))
	required, _ := wanted["required"].([]string)
	for _, name := range slices.Sorted(maps.Keys(wantedFields)) {
		index := slices.Index(givenNames, name)
		if index < 0 {
			index = slices.IndexFunc(givenNames, func(other string) bool { return strings.EqualFold(name, other) })
		}
		if index >= 0 {
			field := child(givenFields, givenNames[index])
			if conflict := Conflict(path+"."+name, field, child(wantedFields, name)); conflict != "" {
				return conflict
			}
		} else if slices.Contains(required, name) {
			return fmt.Sprintf("%s has no field %s", path, name)
		}
	}
	return ""
}

// typeOf returns the type apart from null. It is empty if the schema accepts any value.
func typeOf(s Schema) string {
	if names, ok := s["type"].([]string); ok {
		return names[0]
	}
	name, _ := s["type"].(string)
	return name
}

func isNumeric(name string) bool { return name == "integer" || name == "number" }

func child(s Schema, name string) Schema {
	inner, _ := s[name].(Schema)
	return inner
}
