package orbit

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"syscall"
	"testing"
)

// TestReadme follows the README in an empty project, with a copy of the module and nothing else of the repository.
func TestReadme(t *testing.T) {
	block := func(language string) string {
		_, rest, _ := strings.Cut(string(must(os.ReadFile("README.md"))), "```"+language+"\n")
		code, _, _ := strings.Cut(rest, "```")
		return code
	}
	address, source, project := startNode(t, t.TempDir()), t.TempDir(), t.TempDir()
	check(t, os.CopyFS(source+"/workers/go", os.DirFS(".")))
	check(t, os.WriteFile(project+"/main.go", []byte(block("go")), 0o600))
	run := command(t, project, "sh", "-ec", "go mod init shop\n"+block("sh")+"go run .")
	run.Env = append(run.Environ(), "ORBIT_ADDRESSES="+address, "ORBIT_SOURCE="+source, "GOPROXY=off", "GOSUMDB=off")
	printed, err := run.Output()
	check(t, err)
	equal(t, string(printed), "charged 500 cents\n")
}

// startProxy returns the URL of an HTTP CONNECT proxy that sends every connection to address.
func startProxy(t *testing.T, address string) string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		node := must(net.Dial("tcp", address))
		defer node.Close()
		if worker, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer worker.Close()
			go io.Copy(worker, io.MultiReader(strings.NewReader("HTTP/1.1 200 OK\r\n\r\n"), node))
			io.Copy(node, worker)
		}
	}))
	t.Cleanup(proxy.Close)
	return proxy.URL
}

func TestOrderFulfilmentThroughAProxy(t *testing.T) {
	dir := t.TempDir()
	address := startNode(t, dir, "--http-names=node.localhost")
	client := connect(t, address, Credentials{})
	source := must(os.ReadFile("../../examples/order-fulfilment/order-fulfilment.yaml"))
	check(t, client.Deploy(t.Context(), string(source)))

	check(t, command(t, ".", "go", "build", "-o", dir+"/shop", "./examples/order-fulfilment").Run())
	var effects strings.Builder
	shop := command(t, dir, dir+"/shop", "-addresses=node.localhost:0") // Only the proxy knows the port.
	shop.Env, shop.Stdout = []string{"HTTPS_PROXY=" + startProxy(t, address)}, &effects
	check(t, shop.Start())

	order := func(id, country string) *Execution {
		items := []any{map[string]any{"sku": "lamp", "cents": 4500}}
		input := map[string]any{"order_id": id, "email": "shop@example.com", "country": country, "items": items}
		return start(t, client, "order-fulfilment", input, StartOptions{})
	}
	var shipped struct{ Parcel string }
	check(t, order("o-1", "SE").Result(t.Context(), &shipped))
	equal(t, shipped.Parcel, "parcel-o-1")
	equal(t, as[*ExecutionError](t, order("o-2", "AQ").Result(t.Context(), nil)).Code, "DESTINATION_REFUSED")

	check(t, shop.Process.Signal(syscall.SIGTERM))
	check(t, shop.Wait())
	equal(t, strings.Count(effects.String(), "payments.refund o-2\n"), 1)
}
