package main

import (
	"os"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

func TestConfirmedUserKeepsTheAccount(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	node := orbittest.StartNode(t, orbittest.Options{})
	workflow, err := os.ReadFile("workflows/signup.yaml")
	check(err)
	check(node.Client.Deploy(t.Context(), string(workflow)))
	node.RunWorker(t, newWorker(node.Address))

	signup, err := node.Client.Start(t.Context(), "signup", user{Email: "ann@example.com"}, orbit.StartOptions{})
	check(err)
	check(signup.Signal(t.Context(), "confirm", nil))
	var result map[string]string
	check(signup.Result(t.Context(), &result))
	if result["account"] != "user:ann@example.com" {
		t.Errorf("the result is %v", result)
	}
}
