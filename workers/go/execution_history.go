package orbit

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"time"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// State decodes the state of the latest run into target. It has the form of GET /v1/executions/{id}.
func (e *Execution) State(ctx context.Context, target any) error {
	request := &apipb.GetExecutionRequest{ExecutionId: e.ID}
	var response apipb.ExecutionState
	if err := e.client.call(ctx, apipb.OrbitService_GetExecution_FullMethodName, request, &response); err != nil {
		return err
	}
	return decode(response.State, target)
}

// Event is an event of a run's history.
type Event struct {
	// Seq starts at 1.
	Seq  uint64
	Type string
	Time time.Time
	// JSON is the whole event, with the fields of its type.
	JSON json.RawMessage
}

// HistoryOptions configure [Execution.History]. All fields are optional.
type HistoryOptions struct {
	// Run defaults to the latest run.
	Run int
	// From is the sequence number of the first event.
	From uint64
	// PageSize is up to 10,000. The default is 1,000.
	PageSize uint32
}

// History yields the events of one run up to the present, and fetches pages as needed. An error ends the sequence.
func (e *Execution) History(ctx context.Context, options HistoryOptions) iter.Seq2[Event, error] {
	type position struct {
		run  uint32 // All pages come from one run, even if another begins.
		from uint64
	}
	return paged(func(at position) (events []Event, next position, _ error) {
		at = cmp.Or(at, position{uint32(options.Run), options.From})
		request := &apipb.GetHistoryRequest{
			ExecutionId: e.ID, Run: optional(at.run), From: optional(at.from), Limit: optional(options.PageSize),
		}
		var page apipb.GetHistoryResponse
		if err := e.client.call(ctx, apipb.OrbitService_GetHistory_FullMethodName, request, &page); err != nil {
			return nil, next, err
		}
		for _, data := range page.Events {
			event, err := e.parseEvent(data)
			if err != nil {
				return nil, next, err
			}
			events = append(events, event)
		}
		if page.Next != nil {
			next = position{page.Run, *page.Next}
		}
		return events, next, nil
	})
}

func (e *Execution) parseEvent(data []byte) (Event, error) {
	var header struct {
		Seq         uint64
		Type        string
		TimestampMs uint64 `json:"timestamp_ms"`
	}
	if err := decode(data, &header); err != nil {
		return Event{}, fmt.Errorf("orbit: history of execution %s: %w", e.ID, err)
	}
	return Event{header.Seq, header.Type, toTime(header.TimestampMs), data}, nil
}

// RunSummary describes one run of an execution.
type RunSummary struct {
	Run    int
	Status string
	// FinishedAt is zero until the run finishes.
	CreatedAt, FinishedAt time.Time
}

// Runs yields the runs, oldest first. An error ends the sequence. It needs a node newer than 0.7.0.
func (e *Execution) Runs(ctx context.Context) iter.Seq2[RunSummary, error] {
	return paged(func(from uint32) (runs []RunSummary, _ uint32, _ error) {
		request := &apipb.ListRunsRequest{ExecutionId: e.ID, From: optional(from)}
		var page apipb.ListRunsResponse
		err := e.client.call(ctx, apipb.OrbitService_ListRuns_FullMethodName, request, &page)
		for _, r := range page.Runs {
			runs = append(runs, RunSummary{int(r.Run), r.Status, toTime(r.CreatedAtMs), toTime(r.GetFinishedAtMs())})
		}
		return runs, page.GetNext(), err
	})
}
