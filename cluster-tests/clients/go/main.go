// The scenario of tests/scenario.py, with a client from openapi-generator.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"

	"scenario/openapi"
)

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func check(holds bool, what string) {
	if !holds {
		log.Panic("failed: ", what)
	}
}

func main() {
	config := openapi.NewConfiguration()
	config.Servers[0].URL = os.Args[1]
	api := openapi.NewAPIClient(config).DefaultAPI
	ctx := context.WithValue(context.Background(), openapi.ContextAccessToken, os.Args[2])

	var document map[string]any
	text, err := os.ReadFile(os.Args[3])
	check(err == nil && json.Unmarshal(text, &document) == nil, "read the workflow")
	check(must(api.Deploy(ctx).Form("list").RequestBody(document).Execute()).Workflows[0].Created, "deploy")
	for _, who := range []string{"ann", "bob"} {
		body := openapi.NewStartBody("greet")
		body.SetExecutionId(who)
		body.SetInput(map[string]any{"who": who})
		body.SetVersionNil()
		check(must(api.Start(ctx).StartBody(*body).Execute()).Created, "start")
	}
	check(must(api.Signal(ctx, "ann", "go").Body(map[string]any{"word": "hello"}).Execute()).Accepted, "signal")
	check(must(api.Query(ctx, "ann", "who").Execute()).Value == "ann", "query")

	worker := openapi.NewRegisterRequest([]openapi.TaskContract{{TaskName: "greet", ContractVersion: "1.0.0"}}, "go", "w")
	poll := openapi.NewPollRequest(1, must(api.Register(ctx).RegisterRequest(*worker).Execute()).WorkerSessionId)
	task := must(api.Poll(ctx).PollRequest(*poll).Execute()).Tasks[0]
	input := task.Input.(map[string]any)
	result := openapi.NewCompleteRequest(task.Token)
	result.SetOutput(map[string]any{"text": fmt.Sprint(input["word"], " ", input["who"])})
	check(must(api.Complete(ctx).CompleteRequest(*result).Execute()).Accepted, "complete")
	poll.SetWaitMs(0)
	check(must(api.Poll(ctx).PollRequest(*poll).Execute()) == nil, "an empty poll")
	state := must(api.Wait(ctx, "ann").Execute())
	check(state.Status == openapi.COMPLETED && state.CreatedAtMs > 1<<32, "wait")

	listed := must(api.List(ctx).Status(openapi.RUNNING).Attr([]string{"who:bob"}).Execute()).Executions
	check(len(listed) == 1, "list")
	must(api.Cancel(ctx, listed[0].ExecutionId).Execute())
	check(must(api.Wait(ctx, "bob").Execute()).Status == openapi.CANCELLED, "cancel")
	_, _, err = api.Show(ctx, "nobody").Execute()
	refusal, isRefusal := errors.AsType[*openapi.GenericOpenAPIError](err)
	check(isRefusal && refusal.Model().(openapi.Error).Error.Code == "NOT_FOUND", "an error")
}
