package orbit

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// Filter selects executions. An execution must match every field that is set.
type Filter struct {
	// Statuses matches any of RUNNING, PAUSED, COMPLETED, FAILED, CANCELLED and TIMED_OUT.
	Statuses []string
	Workflow string
	Version  string
	// Since and Until match executions created at or after Since, and before Until.
	Since, Until time.Time
	// Attention matches only executions with suspended units.
	Attention bool
	// Attributes are searchable attributes. Write numbers and booleans as in JSON, and times as in RFC 3339.
	// A key such as "amount.gt" compares, and "*" stands for any attribute.
	Attributes map[string]string
	// Schedule matches executions that the schedule with this id started.
	Schedule string
	// Workflows matches any of these workflows. It is an error if it is empty but not nil.
	Workflows []string
	// AttributeIn matches any of the values of each attribute. An empty list is an error.
	AttributeIn map[string][]string
	// Problem is a kind of problem, such as no_worker, or stuck for any that blocks an unfinished execution.
	Problem string
	// ErrorCode matches executions that failed with this code, or that have a suspended or retrying step with it.
	ErrorCode string
	// Parent matches the children of the execution with this id.
	Parent   string
	IDPrefix string
	// Step matches executions that are at this step, as `orbit steps` names it.
	Step string
	// FinishedSince and FinishedUntil match executions that ended at or after the first, and before the second.
	FinishedSince, FinishedUntil time.Time
}

// message returns the statuses separately if there are several. Nodes up to 0.7.0 know only a single one.
func (f Filter) message() (filter *apipb.ExecutionFilter, statuses []string, err error) {
	attributes, err := f.attributes()
	filter = &apipb.ExecutionFilter{
		Workflow: optional(f.Workflow), Version: optional(f.Version), Attention: f.Attention, Attributes: attributes,
		SinceMs: toMilliseconds(f.Since), UntilMs: toMilliseconds(f.Until), Schedule: optional(f.Schedule),
		Problem: optional(f.Problem), ErrorCode: optional(f.ErrorCode), Parent: optional(f.Parent),
		IdPrefix: optional(f.IDPrefix),
	}
	if len(f.Statuses) == 1 {
		filter.Status = &f.Statuses[0]
		return filter, nil, err
	}
	return filter, f.Statuses, err
}

// attributes includes the filters that an older node must refuse. It would ignore a new field.
func (f Filter) attributes() (map[string]string, error) {
	entries := map[string]string{}
	maps.Copy(entries, f.Attributes)
	for name, values := range f.AttributeIn {
		if len(values) == 0 {
			return nil, fmt.Errorf("orbit: AttributeIn[%q] is empty; omit it to match every value", name)
		}
		list, err := encodeLossless(values)
		if err != nil {
			return nil, fmt.Errorf("orbit: AttributeIn[%q]: %w", name, err)
		}
		entries[name+".in"] = string(list)
	}
	if err := refuseEmpty("Workflows", f.Workflows); err != nil {
		return nil, err
	}
	for _, name := range f.Workflows {
		if name == "" || strings.Contains(name, ",") {
			return nil, fmt.Errorf("orbit: a workflow name cannot be empty or have a comma: %q", name)
		}
	}
	if f.Workflows != nil {
		entries["$workflows"] = strings.Join(f.Workflows, ",")
	}
	if f.Step != "" {
		entries["$step"] = f.Step
	}
	for key, at := range map[string]time.Time{"$finished_since": f.FinishedSince, "$finished_until": f.FinishedUntil} {
		if ms := toMilliseconds(at); ms != nil {
			entries[key] = strconv.FormatUint(*ms, 10)
		}
	}
	return entries, nil
}

// refuseEmpty reports a list that a node would take for no filter.
func refuseEmpty(field string, values []string) error {
	if values != nil && len(values) == 0 {
		return fmt.Errorf("orbit: %s is empty; leave it nil to match all", field)
	}
	return nil
}

// ExecutionSummary is an execution in a list. Run and Status are those of its latest run.
type ExecutionSummary struct {
	ID       string
	Run      int
	Workflow string
	Version  string
	Status   string
	// Attention is the number of suspended units.
	Attention int
	// FinishedAt is zero until the execution finishes.
	CreatedAt, UpdatedAt, FinishedAt time.Time
	// Attributes is a JSON object of the searchable attributes.
	Attributes json.RawMessage
	// ErrorCode and ErrorMessage are set if the run failed.
	ErrorCode, ErrorMessage string
}

// PageOptions select a page of [Client.ListPage].
type PageOptions struct {
	// Cursor is the NextCursor of the previous page, which had the same filter. It is empty for the first page.
	Cursor string
	// Size is up to 1,000. The default is 50.
	Size uint32
}

// Page is a page of executions. Only an empty NextCursor marks the end; a short or empty page does not.
type Page struct {
	Executions []ExecutionSummary
	NextCursor string
}

// List yields the matching executions, newest first, and fetches pages as needed. An error ends the sequence.
func (c *Client) List(ctx context.Context, filter Filter) iter.Seq2[ExecutionSummary, error] {
	return paged(func(cursor string) ([]ExecutionSummary, string, error) {
		page, err := c.ListPage(ctx, filter, PageOptions{Cursor: cursor})
		return page.Executions, page.NextCursor, err
	})
}

// ListPage returns one page of [Client.List].
func (c *Client) ListPage(ctx context.Context, filter Filter, options PageOptions) (Page, error) {
	f, statuses, err := filter.message()
	if err != nil {
		return Page{}, err
	}
	request := &apipb.ListExecutionsRequest{
		Status: f.Status, Statuses: statuses, Workflow: f.Workflow, Version: f.Version, SinceMs: f.SinceMs,
		UntilMs: f.UntilMs, Schedule: f.Schedule, Attention: f.Attention, Attributes: f.Attributes,
		Problem: f.Problem, ErrorCode: f.ErrorCode, Parent: f.Parent, IdPrefix: f.IdPrefix,
		Cursor: optional(options.Cursor), Limit: optional(options.Size),
	}
	var response apipb.ListExecutionsResponse
	if err := c.call(ctx, apipb.OrbitService_ListExecutions_FullMethodName, request, &response); err != nil {
		return Page{}, err
	}
	warnAboutFilter(response.Warnings)
	page := Page{NextCursor: response.GetNextCursor()}
	for _, e := range response.Executions {
		matches := func(status string) bool { return strings.EqualFold(status, e.Status) }
		if len(statuses) > 0 && !slices.ContainsFunc(statuses, matches) { // An older node ignored them.
			continue
		}
		page.Executions = append(page.Executions, ExecutionSummary{
			ID: e.ExecutionId, Run: int(e.Run), Workflow: e.Workflow, Version: e.Version, Status: e.Status,
			Attention: int(e.Attention), CreatedAt: toTime(e.CreatedAtMs), UpdatedAt: toTime(e.UpdatedAtMs),
			FinishedAt: toTime(e.GetFinishedAtMs()), Attributes: e.Attributes,
			ErrorCode: e.Error.GetCode(), ErrorMessage: e.Error.GetMessage(),
		})
	}
	return page, nil
}

// Count is a number of executions.
type Count struct {
	Count int
	// AtLeast is true if the node stopped counting early.
	AtLeast bool
}

// Count counts the matching executions. It needs a node newer than 0.7.0.
func (c *Client) Count(ctx context.Context, filter Filter) (Count, error) {
	f, statuses, err := filter.message()
	if err != nil {
		return Count{}, err
	}
	request := &apipb.CountExecutionsRequest{Filter: f, Statuses: statuses}
	var response apipb.CountExecutionsResponse
	err = c.call(ctx, apipb.OrbitService_CountExecutions_FullMethodName, request, &response)
	warnAboutFilter(response.Warnings)
	return Count{int(response.Count), response.AtLeast}, err
}

func warnAboutFilter(warnings []string) {
	for _, warning := range warnings {
		slog.Warn("orbit: filter: " + warning)
	}
}

// paged yields the items of all pages. The zero cursor selects the first page, and marks the end after that.
func paged[T any, Cursor comparable](fetch func(Cursor) ([]T, Cursor, error)) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var cursor, end Cursor
		for {
			items, next, err := fetch(cursor)
			if err != nil {
				yield(*new(T), err)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if cursor = next; cursor == end {
				return
			}
		}
	}
}

func toMilliseconds(t time.Time) *uint64 {
	if t.IsZero() {
		return nil
	}
	return proto.Uint64(uint64(max(t.UnixMilli(), 0)))
}

func toTime(ms uint64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(ms))
}
