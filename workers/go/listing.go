package orbit

import (
	"context"
	"encoding/json"
	"iter"
	"log/slog"
	"slices"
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
	Attributes map[string]string
	// Schedule matches executions that the schedule with this id started.
	Schedule string
}

// message returns the statuses separately if there are several. Nodes up to 0.7.0 know only a single one.
func (f Filter) message() (filter *apipb.ExecutionFilter, statuses []string) {
	filter = &apipb.ExecutionFilter{
		Workflow: optional(f.Workflow), Version: optional(f.Version), Attention: f.Attention, Attributes: f.Attributes,
		SinceMs: toMilliseconds(f.Since), UntilMs: toMilliseconds(f.Until), Schedule: optional(f.Schedule),
	}
	if len(f.Statuses) == 1 {
		filter.Status = &f.Statuses[0]
		return filter, nil
	}
	return filter, f.Statuses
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
	f, statuses := filter.message()
	request := &apipb.ListExecutionsRequest{
		Status: f.Status, Statuses: statuses, Workflow: f.Workflow, Version: f.Version, SinceMs: f.SinceMs,
		UntilMs: f.UntilMs, Schedule: f.Schedule, Attention: f.Attention, Attributes: f.Attributes,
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
	request := &apipb.CountExecutionsRequest{}
	request.Filter, request.Statuses = filter.message()
	var response apipb.CountExecutionsResponse
	err := c.call(ctx, apipb.OrbitService_CountExecutions_FullMethodName, request, &response)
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
