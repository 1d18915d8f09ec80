package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
)

// Enough for every caller to keep its connection.
const idleConnectionsMax = 10_000

var httpClient = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idleConnectionsMax}}

// post sends the input as JSON, and parses the response into the result.
func post(ctx context.Context, url string, input, result any) error {
	body, err := json.Marshal(input)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := httpClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusCreated {
		return fmt.Errorf("%s: %s", response.Status, body)
	}
	return json.Unmarshal(body, result)
}
