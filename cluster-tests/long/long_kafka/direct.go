// Command direct is the baseline of the relay's throughput. It posts signed requests to a webhook without Kafka, and
// prints the seconds that they took.
//
//	direct URL SECRET ID_PREFIX COUNT CONCURRENCY
package main

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

func main() {
	url := os.Args[1]
	key := must(base64.StdEncoding.DecodeString(strings.TrimPrefix(os.Args[2], "whsec_")))
	count := int64(must(strconv.Atoi(os.Args[4])))
	concurrency := must(strconv.Atoi(os.Args[5]))
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: concurrency}, Timeout: time.Minute}
	var next atomic.Int64
	var senders sync.WaitGroup
	began := time.Now()
	for range concurrency {
		senders.Go(func() {
			for n := next.Add(1); n <= count; n = next.Add(1) {
				post(client, url, key, fmt.Sprintf("%s-%d", os.Args[3], n), fmt.Sprintf(`{"n": %d}`, n))
			}
		})
	}
	senders.Wait()
	fmt.Println(time.Since(began).Seconds())
}

func post(client *http.Client, url string, key []byte, id, body string) {
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	mac := hmac.New(sha256.New, key)
	fmt.Fprintf(mac, "%s.%s.%s", id, timestamp, body)
	request := must(http.NewRequest(http.MethodPost, url, strings.NewReader(body)))
	request.Header.Set("webhook-id", id)
	request.Header.Set("webhook-timestamp", timestamp)
	request.Header.Set("webhook-signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	response := must(client.Do(request))
	defer response.Body.Close()
	if answer := must(io.ReadAll(response.Body)); !bytes.Contains(answer, []byte(`"started"`)) {
		log.Fatalf("%s: %s", response.Status, answer)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
