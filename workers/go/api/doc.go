// Package api holds the generated messages of the client API, for the stubs and interceptors of an orbit.Client.
// The comments in orbit/api/v1/orbit.proto describe them; `orbit proto --out DIR` writes that file.
//
//	queues, err := client.Stub().ListQueues(ctx, &api.ListQueuesRequest{})
package api
