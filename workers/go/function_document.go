package orbit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"

	"orbit-sdk/orbit/internal/gen/apipb"
	"orbit-sdk/orbit/internal/replay"
	"orbit-sdk/orbit/internal/schema"
)

const documentSeparator = "\n---\n"

type section = map[string]any

// DeployFunction registers the document of a [Function], and those of the functions in its [Uses].
//
// Deploying the same document again has no effect. If the registered one only lacks optional fields of tasks and
// signals, it stays, and a warning is logged. Any other change needs a new version.
func (c *Client) DeployFunction(ctx context.Context, target Dependency) error {
	d := target.declared()
	if d == nil || d.function == nil {
		return errors.New("orbit: DeployFunction takes the result of orbit.Function")
	}
	for _, fn := range withChildren(d.function) {
		document := fn.document()
		err := c.Deploy(ctx, document)
		if refusal, ok := errors.AsType[*RequestError](err); ok && refusal.Code == "DEFINITION_CONFLICT" &&
			c.hasEquivalent(ctx, fn, document) {
			slog.Warn("orbit: the registered document stays; it lacks only optional fields", "function", fn.name)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) hasEquivalent(ctx context.Context, fn *function, document string) bool {
	request := &apipb.GetWorkflowRequest{Name: fn.name, Version: &fn.version, Source: true}
	response, err := c.Stub().GetWorkflow(ctx, request)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(strings.Split(response.Document, documentSeparator), func(text string) bool {
		var own, registered section
		if json.Unmarshal([]byte(text), &registered) != nil || json.Unmarshal([]byte(document), &own) != nil {
			return false
		}
		// The node refuses an undeclared field in the input of a workflow, so a new one there needs a new version.
		dropNewProperties(own["tasks"], registered["tasks"])
		dropNewProperties(own["signals"], registered["signals"])
		return reflect.DeepEqual(own, registered)
	})
}

// dropNewProperties leaves a new property that is required in the list of those.
func dropNewProperties(own, registered any) {
	members, _ := own.(section)
	known, _ := registered.(section)
	if properties, ok := members["properties"].(section); ok && members["required"] != nil {
		knownProperties, _ := known["properties"].(section)
		maps.DeleteFunc(properties, func(name string, _ any) bool { return knownProperties[name] == nil })
	}
	for name, member := range members {
		dropNewProperties(member, known[name])
	}
}

// Documents returns the workflow documents of the worker's functions as one YAML source, for `orbit deploy`.
func (w *Worker) Documents() string {
	byName := func(a, b *function) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.version, b.version))
	}
	var documents []string
	for _, fn := range withChildren(slices.SortedFunc(maps.Values(w.functions), byName)...) {
		documents = append(documents, fn.document())
	}
	return strings.Join(documents, documentSeparator) + "\n"
}

// withChildren lists each function once, after those that it uses.
func withChildren(functions ...*function) (ordered []*function) {
	var visit func(*function)
	visit = func(fn *function) {
		if fn == nil || slices.Contains(ordered, fn) {
			return
		}
		for _, used := range fn.uses {
			visit(used.function)
		}
		ordered = append(ordered, fn)
	}
	for _, fn := range functions {
		visit(fn)
	}
	return ordered
}

// document is hashed by the node, so it must stay the same for the same declaration.
func (fn *function) document() string {
	sections := map[string]section{"tasks": {}, "workflows": {}, "signals": {}}
	uses := map[string][]string{}
	for _, used := range fn.uses {
		list := "sends"
		switch used.kind {
		case replay.Task:
			if list = "tasks"; used.name != httpTaskName {
				sections[list][used.name] = used.contract()
			}
		case replay.Workflow:
			list = "workflows"
			sections[list][used.name] = section{"version": used.version}
		case replay.Await:
			list = "signals"
			if sections[list][used.name] = schema.For(used.input); used.isKeyed {
				list = "keyed_signals"
			}
		}
		uses[list] = slices.Compact(slices.Sorted(slices.Values(append(uses[list], used.name))))
	}
	entry, document := fn.contract(), fn.contract()
	entry["uses"] = uses
	if document["input"] == nil {
		document["input"] = true // Without a schema, a workflow accepts only objects.
	}
	maps.Copy(document, section{
		"name": fn.name, "functions": section{fn.name: entry}, "result": "${steps.main.output}",
		"steps": []section{{"id": "main", "function": fn.name, "input": "${input}"}},
	})
	sections["attributes"] = fn.attributes
	for name, content := range sections {
		if len(content) > 0 {
			document[name] = content
		}
	}
	// Older nodes refuse these fields.
	for name, isSet := range map[string]bool{"stable_keys": fn.stableKeys, "retain_open_items": fn.retainOpenItems} {
		if isSet {
			document[name] = true
		}
	}
	if len(fn.expectedFailures) > 0 {
		document["expected_failures"] = slices.Compact(slices.Sorted(slices.Values(fn.expectedFailures)))
	}
	data, err := json.MarshalIndent(document, "", "  ")
	if err != nil {
		panic(fmt.Sprintf("orbit: the document of %s: %v", fn.name, err)) // It has only maps, slices and strings.
	}
	return string(data)
}
