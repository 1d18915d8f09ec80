package orbit

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/metadata"

	"orbit-sdk/orbit/internal/gen/apipb"
)

// clockSkewMs is needed because two executions may get their times from different nodes.
const clockSkewMs = 250

// launchRetry is the default policy. Only the state of the cluster causes a retry, such as a full disk. That is no
// reason to fail the function.
const launchRetry = `{"max_attempts":10000}`

// launch may be repeated, because a start with the same id and input has no further effect. Only the step repeats the
// request, so that the node records an unknown outcome, and no slot is held meanwhile.
func launch(ctx context.Context, target *declaration, id string, input []byte, isChosen bool) ([]byte, error) {
	request := &apipb.StartExecutionRequest{
		Workflow: target.name, Version: &target.version, ExecutionId: &id, Input: input,
	}
	method := apipb.OrbitService_StartExecution_FullMethodName
	var response apipb.StartExecutionResponse
	policy := callPolicy{isSingle: true, timeout: attemptTimeout}
	// The execution's keys derive from this one, so they stay the same if the step runs again after a restore.
	keyed := metadata.AppendToOutgoingContext(ctx, "orbit-start-key", TaskFrom(ctx).IdempotencyKey)
	err := TaskFrom(ctx).deferral.client.send(keyed, method, request, &response, policy)
	if refusal, ok := errors.AsType[*RequestError](err); ok && !refusal.transient() {
		return nil, Fail(refusal.Code, errors.New(refusal.Message)).Final()
	} else if ok && refusal.hadNoEffect() {
		return nil, Fail(refusal.Code, errors.New(refusal.Message))
	} else if err != nil {
		return nil, err
	}
	if response.Created || !isChosen {
		return encode(id)
	}
	isOwn, err := mayHaveLaunched(ctx, id)
	// The worker may lack the right to read.
	if refusal, ok := errors.AsType[*RequestError](err); isOwn || ok && !refusal.transient() {
		return encode(id)
	} else if err != nil {
		return nil, err
	}
	const advice = "choose another id, or delete that execution"
	err = fmt.Errorf("execution %s exists already, so nothing was started; %s", id, advice)
	return nil, Fail("EXECUTION_EXISTS", err).Final()
}

// mayHaveLaunched reports whether an earlier attempt has an unknown outcome, and the execution is not older than the
// step.
func mayHaveLaunched(ctx context.Context, id string) (bool, error) {
	task := TaskFrom(ctx)
	if task.Attempt == 1 && !task.Redelivery {
		return false, nil
	}
	var step apipb.Unit
	own := &apipb.GetUnitRequest{ExecutionId: task.ExecutionID, Run: new(uint32(task.Run)), Key: task.StepID}
	err := task.deferral.client.call(ctx, apipb.OrbitService_GetUnit_FullMethodName, own, &step)
	if err != nil || !step.GetSummary().GetOutcomeUnknown() && !task.Redelivery {
		return false, err
	}
	var target apipb.ExecutionState
	firstRun := &apipb.GetExecutionRequest{ExecutionId: id, Run: new(uint32(1))}
	err = task.deferral.client.call(ctx, apipb.OrbitService_GetExecution_FullMethodName, firstRun, &target)
	return err == nil && target.GetSummary().GetCreatedAtMs()+clockSkewMs >= step.GetSummary().GetStartedAtMs(), err
}
