package orbit

import (
	"context"
	"iter"
	"time"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// Schedule is the handle of a schedule. An update, delete, trigger or backfill with an unknown outcome is not retried.
type Schedule struct {
	ID     string
	client *Client
}

// ScheduleState is the generated message with a schedule's settings, next five times and recent occurrences.
type ScheduleState = apipb.Schedule

// ScheduleOptions configure [Schedule.Create]. Either Cron or Interval is required.
// Durations are written as in workflow documents, such as "90s" or "7d".
type ScheduleOptions struct {
	// Cron has five fields. Timezone is its IANA zone; the default is UTC.
	Cron, Timezone string
	Interval       string
	// Version defaults to the workflow's latest version at each occurrence.
	Version string
	// Overlap is skip (the default), buffer_one, allow or cancel_running.
	Overlap string
	// CatchUpWindow is the maximum age of missed occurrences that still run. By default only the latest runs.
	CatchUpWindow string
	// Jitter is the maximum pseudo-random delay of each occurrence.
	Jitter string
	// Paused pauses the schedule. False does not resume an existing one.
	Paused bool
	// Priority and FairnessKey are as in [StartOptions].
	Priority    uint32
	FairnessKey string
	// Replace overwrites an existing schedule with other settings, instead of failing with SCHEDULE_CONFLICT.
	Replace bool
}

// ScheduleUpdate changes the fields that are not nil. A pointer to "" restores the default; see [ScheduleOptions].
type ScheduleUpdate struct {
	Workflow, Version              *string
	Input                          any
	Cron, Timezone, Interval       *string
	Overlap, CatchUpWindow, Jitter *string
	Priority                       *uint32
	FairnessKey                    *string
	// Revision, unless zero, makes the update fail with SCHEDULE_CONFLICT if the schedule has another revision.
	Revision uint64
}

// Schedule returns a handle for a new or existing schedule, without sending a request.
func (c *Client) Schedule(id string) *Schedule { return &Schedule{ID: id, client: c} }

// ListSchedules yields the schedules of a workflow, or all for "", ordered by id. An error ends the sequence.
func (c *Client) ListSchedules(ctx context.Context, workflow string) iter.Seq2[*ScheduleState, error] {
	return paged(func(cursor string) ([]*ScheduleState, string, error) {
		request := &apipb.ListSchedulesRequest{Workflow: optional(workflow), Cursor: optional(cursor)}
		var response apipb.ListSchedulesResponse
		err := c.call(ctx, apipb.OrbitService_ListSchedules_FullMethodName, request, &response)
		return response.Schedules, response.GetNextCursor(), err
	})
}

// Create creates the schedule. Repeating it has no effect. The input must encode to a JSON object; nil means {}.
func (s *Schedule) Create(
	ctx context.Context, workflow string, input any, options ScheduleOptions,
) (*ScheduleState, error) {
	data, err := s.client.payloadWithin(ctx, input, maxScheduleInputBytes)
	if err != nil {
		return nil, err
	}
	request := &apipb.CreateScheduleRequest{
		ScheduleId: s.ID, Workflow: workflow, Version: optional(options.Version), Input: data,
		Cron: optional(options.Cron), Timezone: optional(options.Timezone), Interval: optional(options.Interval),
		Overlap: optional(options.Overlap), CatchUpWindow: optional(options.CatchUpWindow),
		Jitter: optional(options.Jitter), Paused: optional(options.Paused), Replace: options.Replace,
		Priority: optional(options.Priority), FairnessKey: optional(options.FairnessKey),
	}
	state := &ScheduleState{}
	return state, s.client.call(ctx, apipb.OrbitService_CreateSchedule_FullMethodName, request, state)
}

// State reads the schedule.
func (s *Schedule) State(ctx context.Context) (*ScheduleState, error) {
	request, state := &apipb.GetScheduleRequest{ScheduleId: s.ID}, &ScheduleState{}
	return state, s.client.call(ctx, apipb.OrbitService_GetSchedule_FullMethodName, request, state)
}

// Update changes some settings. It affects only later occurrences.
func (s *Schedule) Update(ctx context.Context, update ScheduleUpdate) (*ScheduleState, error) {
	data, err := s.client.payloadWithin(ctx, update.Input, maxScheduleInputBytes)
	if err != nil {
		return nil, err
	}
	request := &apipb.UpdateScheduleRequest{
		ScheduleId: s.ID, Workflow: update.Workflow, Version: update.Version, Input: data,
		Cron: update.Cron, Timezone: update.Timezone, Interval: update.Interval,
		Overlap: update.Overlap, CatchUpWindow: update.CatchUpWindow, Jitter: update.Jitter,
		Priority: update.Priority, FairnessKey: update.FairnessKey, Revision: optional(update.Revision),
	}
	state := &ScheduleState{}
	return state, s.client.callOnce(ctx, apipb.OrbitService_UpdateSchedule_FullMethodName, request, state)
}

// Delete deletes the schedule. Its executions continue.
func (s *Schedule) Delete(ctx context.Context) error {
	request, response := &apipb.DeleteScheduleRequest{ScheduleId: s.ID}, &apipb.DeleteScheduleResponse{}
	return s.client.callOnce(ctx, apipb.OrbitService_DeleteSchedule_FullMethodName, request, response)
}

// Pause pauses the schedule, and discards its waiting occurrences and backfills.
func (s *Schedule) Pause(ctx context.Context) error {
	request := &apipb.PauseScheduleRequest{ScheduleId: s.ID}
	return s.client.call(ctx, apipb.OrbitService_PauseSchedule_FullMethodName, request, &ScheduleState{})
}

// Resume resumes the schedule. Occurrences during the pause are skipped.
func (s *Schedule) Resume(ctx context.Context) error {
	request := &apipb.ResumeScheduleRequest{ScheduleId: s.ID}
	return s.client.call(ctx, apipb.OrbitService_ResumeSchedule_FullMethodName, request, &ScheduleState{})
}

// Trigger starts an execution now, even if the schedule is paused or has one running.
func (s *Schedule) Trigger(ctx context.Context) (*Execution, error) {
	request, response := &apipb.TriggerScheduleRequest{ScheduleId: s.ID}, &apipb.TriggerScheduleResponse{}
	if err := s.client.callOnce(ctx, apipb.OrbitService_TriggerSchedule_FullMethodName, request, response); err != nil {
		return nil, err
	}
	return &Execution{ID: response.ExecutionId, Created: true, client: s.client}, nil
}

// Backfill queues the past occurrences at or after since and before until, and returns their number.
func (s *Schedule) Backfill(ctx context.Context, since, until time.Time) (int, error) {
	return s.backfill(ctx, since, until, nil)
}

// BackfillKeepingLive is like [Schedule.Backfill], and also runs every occurrence that becomes due meanwhile.
// It needs cluster format 5. Nodes up to 0.8.0 treat it as a plain backfill.
func (s *Schedule) BackfillKeepingLive(ctx context.Context, since, until time.Time) (int, error) {
	return s.backfill(ctx, since, until, optional(true))
}

func (s *Schedule) backfill(ctx context.Context, since, until time.Time, keepLive *bool) (int, error) {
	request := &apipb.BackfillScheduleRequest{
		ScheduleId: s.ID, From: since.UTC().Format(time.RFC3339Nano), To: until.UTC().Format(time.RFC3339Nano),
		KeepLive: keepLive,
	}
	var response apipb.BackfillScheduleResponse
	err := s.client.callOnce(ctx, apipb.OrbitService_BackfillSchedule_FullMethodName, request, &response)
	return int(response.Occurrences), err
}
