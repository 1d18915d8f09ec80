package postgres

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/api"
)

const resendRetryFor = 30 * time.Second

// sentRequest is a row that the restored cluster may have lost.
type sentRequest struct {
	ID          int64
	Kind        string
	Workflow    string
	Version     string
	ExecutionID string
	IsPruned    bool
}

// sentQuery puts starts first, because a signal shares the fate of its execution's start.
const sentQuery = `
SELECT id, kind, coalesce(workflow, ''), coalesce(version, ''), coalesce(execution_id, ''), payload IS NULL
FROM orbit.outbox WHERE state = 'sent' AND finished_at >= $1 ORDER BY kind <> 'start', id`

const requeueQuery = `
UPDATE orbit.outbox SET state = 'pending', attempts = 0, queued_at = now(), due_at = now(), finished_at = NULL
WHERE id = ANY($1) AND state = 'sent' AND payload IS NOT NULL`

// resend queues sent requests again, and lists those that it leaves out. After any other error, it has changed nothing.
func resend(ctx context.Context, pool *pgxpool.Pool, o *options) error {
	client, err := o.cluster.Client(resendRetryFor)
	if err != nil {
		return err
	}
	defer client.Close()
	rows, _ := pool.Query(ctx, sentQuery, *o.resendSince)
	requests, err := pgx.CollectRows(rows, pgx.RowToStructByPos[sentRequest])
	if err != nil {
		return err
	}
	p := &resendPlan{options: o, orbit: client, stable: map[[2]string]bool{}, omittedStarts: map[string]bool{}}
	for _, request := range requests {
		if err := p.add(ctx, request); err != nil {
			return fmt.Errorf("request %d: %w; nothing was queued", request.ID, err)
		}
	}
	queued, err := pool.Exec(ctx, requeueQuery, p.ids)
	if err != nil {
		return err
	}
	for _, line := range p.omissions {
		fmt.Println(line)
	}
	fmt.Printf("queued again: %d; starts that Orbit still has: %d\n", queued.RowsAffected(), p.retained)
	if len(p.omissions) > 0 {
		return fmt.Errorf("%d requests were left out; --resend-unstable also repeats starts without stable keys, "+
			"whose steps can then take effect twice", len(p.omissions))
	}
	return nil
}

type resendPlan struct {
	options *options
	orbit   *orbit.Client
	// stable is keyed by workflow and version.
	stable        map[[2]string]bool
	omittedStarts map[string]bool
	ids           []int64
	omissions     []string
	retained      int
}

func (p *resendPlan) add(ctx context.Context, r sentRequest) error {
	if r.Kind == "start" {
		return p.addStart(ctx, r)
	}
	switch {
	case r.IsPruned:
		p.omit(r, "its payload is pruned")
	case p.omittedStarts[r.ExecutionID]:
		p.omit(r, "its execution's start is left out")
	default:
		p.ids = append(p.ids, r.ID)
	}
	return nil
}

func (p *resendPlan) addStart(ctx context.Context, r sentRequest) error {
	_, err := p.orbit.Stub().GetExecution(ctx, &api.GetExecutionRequest{ExecutionId: r.ExecutionID})
	if err == nil {
		p.retained++
		return nil
	}
	if !hasCode(err, "NOT_FOUND") {
		return err
	}
	isStable, err := p.hasStableKeys(ctx, r.Workflow, r.Version)
	switch {
	case err != nil:
		return err
	case r.IsPruned:
		p.omit(r, "its input is pruned")
	case !isStable && !p.options.resendUnstable:
		p.omit(r, "a version of "+r.Workflow+" lacks stable_keys")
	default:
		p.ids = append(p.ids, r.ID)
		return nil
	}
	p.omittedStarts[r.ExecutionID] = true
	return nil
}

func (p *resendPlan) omit(r sentRequest, reason string) {
	target := r.ExecutionID
	if target == "" {
		target = r.Workflow
	}
	p.omissions = append(p.omissions, fmt.Sprintf("left out: request %d, %s %s: %s", r.ID, r.Kind, target, reason))
}

// hasStableKeys checks every version if the start names none, because Orbit has lost the record of which one it used.
func (p *resendPlan) hasStableKeys(ctx context.Context, workflow, version string) (bool, error) {
	key := [2]string{workflow, version}
	if isStable, ok := p.stable[key]; ok {
		return isStable, nil
	}
	versions, err := p.versions(ctx, workflow, version)
	if err != nil {
		return false, err
	}
	isStable := true
	for _, v := range versions {
		response, err := p.orbit.Stub().GetWorkflow(ctx, &api.GetWorkflowRequest{Name: workflow, Version: &v})
		if err != nil {
			return false, err
		}
		var document struct {
			StableKeys bool `json:"stable_keys"`
		}
		if err := json.Unmarshal([]byte(response.Document), &document); err != nil {
			return false, err
		}
		isStable = isStable && document.StableKeys
	}
	p.stable[key] = isStable
	return isStable, nil
}

func (p *resendPlan) versions(ctx context.Context, workflow, version string) (versions []string, _ error) {
	if version != "" {
		return []string{version}, nil
	}
	response, err := p.orbit.Stub().ListWorkflows(ctx, &api.ListWorkflowsRequest{})
	if err != nil {
		return nil, err
	}
	for _, summary := range response.Workflows {
		if summary.Name == workflow {
			versions = append(versions, summary.Version)
		}
	}
	if len(versions) == 0 {
		return nil, fmt.Errorf("the workflow %s is not deployed; repeat the lost deployments first", workflow)
	}
	return versions, nil
}

func hasCode(err error, code string) bool {
	answer, ok := errors.AsType[*orbit.RequestError](err)
	return ok && answer.Code == code
}
