package orbit

import (
	"cmp"
	"context"
	"iter"
	"time"

	"orbit-sdk/orbit/internal/gen/apipb"
)

const followWait = 10 * time.Second

// ChangeFilter selects changes. A change must match every field that is set, and any value of a list.
// Workflows, Kinds or Statuses that are empty but not nil are an error.
type ChangeFilter struct {
	// Workflows and ExcludeWorkflows are names in which * stands for any characters.
	Workflows, ExcludeWorkflows []string
	// Kinds are those of [Change]. The default is all of them, or only status if Statuses is set.
	Kinds    []string
	Statuses []string
	// Attention matches only changes after which the execution has a suspended step.
	Attention bool
}

// ChangeOptions select a page of the change feed. All fields are optional.
type ChangeOptions struct {
	// Cursor is that of an earlier page, with any filter.
	Cursor string
	// FromOldest begins at the oldest change if there is no Cursor. The default is to begin now.
	FromOldest bool
	// PageSize is up to 1,000. The default is 100.
	PageSize uint32
	// Wait is the time to wait for a match, up to a minute. A request without a Cursor does not wait.
	Wait time.Duration
}

// Change is a record of the change feed. It describes the execution after the change.
type Change struct {
	// ID is the same in every read.
	ID string
	// Kind is "status", "attention", "version", "open_items" or "deleted". Ignore an unknown kind.
	Kind        string
	Time        time.Time
	ExecutionID string
	// CreatedAt is the start of the first run. It tells executions with a reused id apart.
	CreatedAt         time.Time
	Run               int
	Seq               uint64
	Workflow, Version string
	// Status and Attention are zero for the kinds open_items and deleted.
	Status    string
	Attention bool
	// ErrorCode and ExpectedFailure are set after a failure or timeout.
	ErrorCode       string
	ExpectedFailure bool
	// OpenItems and ItemKinds are set for the kind open_items.
	OpenItems int
	ItemKinds []string
}

// ChangePage is a page of the change feed.
type ChangePage struct {
	Changes []Change
	// Cursor is the position after this page. Save it once the changes are processed, also if there are none.
	Cursor  string
	HasMore bool
	// UnavailableShards could not be read. Their changes follow in later pages.
	UnavailableShards []uint32
}

// ReadChanges returns one page of the change feed. If changes after the cursor are no longer kept, the error is a
// [*RequestError] with the code CURSOR_EXPIRED.
func (c *Client) ReadChanges(ctx context.Context, filter ChangeFilter, options ChangeOptions) (ChangePage, error) {
	if err := cmp.Or(refuseEmpty("Workflows", filter.Workflows), refuseEmpty("Kinds", filter.Kinds),
		refuseEmpty("Statuses", filter.Statuses)); err != nil {
		return ChangePage{}, err
	}
	request := &apipb.ReadChangesRequest{
		Workflows: filter.Workflows, ExcludeWorkflows: filter.ExcludeWorkflows, Kinds: filter.Kinds,
		Statuses: filter.Statuses, Attention: filter.Attention, Limit: optional(options.PageSize),
	}
	policy := callPolicy{idempotent: true, timeout: attemptTimeout}
	// A retry without a cursor begins at a later "now", and would skip the changes during a wait.
	if wait := max(options.Wait, 0); options.Cursor != "" {
		request.Cursor, request.WaitMs = &options.Cursor, new(uint64(wait.Milliseconds()))
		policy.timeout += wait
	} else if options.FromOldest {
		request.Start = new("oldest")
	}
	var response apipb.ReadChangesResponse
	if err := c.send(ctx, apipb.OrbitService_ReadChanges_FullMethodName, request, &response, policy); err != nil {
		return ChangePage{}, err
	}
	page := ChangePage{
		Cursor: response.Cursor, HasMore: response.HasMore, UnavailableShards: response.UnavailableShards,
	}
	for _, m := range response.Changes {
		page.Changes = append(page.Changes, Change{
			ID: m.Id, Kind: m.Kind, Time: toTime(m.TimeMs), ExecutionID: m.ExecutionId,
			CreatedAt: toTime(m.CreatedAtMs), Run: int(m.Run), Seq: m.Seq, Workflow: m.Workflow, Version: m.Version,
			Status: m.GetStatus(), Attention: m.Attention, ErrorCode: m.GetErrorCode(),
			ExpectedFailure: m.ExpectedFailure, OpenItems: int(m.GetOpenItems()), ItemKinds: m.ItemKinds,
		})
	}
	return page, nil
}

// FollowChanges yields the pages of [Client.ReadChanges], including empty ones, whose cursor has advanced too.
// Wait defaults to 10 s. Leave the loop or cancel ctx to stop it. An error ends the sequence.
func (c *Client) FollowChanges(
	ctx context.Context, filter ChangeFilter, options ChangeOptions,
) iter.Seq2[ChangePage, error] {
	if options.Wait < time.Millisecond {
		options.Wait = followWait
	}
	return func(yield func(ChangePage, error) bool) {
		for options := options; ; {
			page, err := c.ReadChanges(ctx, filter, options)
			if !yield(page, err) || err != nil {
				return
			}
			options.Cursor = page.Cursor
		}
	}
}
