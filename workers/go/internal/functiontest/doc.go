// Package functiontest tests durable functions through the SDK's public API, against one real node.
package functiontest
