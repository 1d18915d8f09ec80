"""Runs one order and shows its trace in Jaeger until interrupted. Started by `make traces`."""

import argparse
import json
import signal
import socket
import sys
import tempfile
import time
from contextlib import ExitStack, closing
from pathlib import Path

from otlp_bridge import bridge
from traced_order import ORDER_ID, DemoError, Processes, is_complete, request, start_order, start_shop

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def free_addresses(count: int) -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)]
        return [f"127.0.0.1:{listener.getsockname()[1]}" for listener in sockets]


def start_jaeger(processes: Processes, binary: str) -> tuple[str, str]:
    """Starts Jaeger and returns the URLs of its UI and its Zipkin endpoint."""
    ui, zipkin, collector = free_addresses(3)
    # Jaeger binds all interfaces by default, and its unused listeners cannot be disabled.
    unused = "127.0.0.1:0"
    command = [
        binary,
        f"--query.http-server.host-port={ui}",
        f"--collector.zipkin.host-port={zipkin}",
        f"--collector.grpc-server.host-port={collector}",
        f"--reporter.grpc.host-port={collector}",
        f"--admin.http.host-port={unused}",
        f"--collector.http-server.host-port={unused}",
        f"--http-server.host-port={unused}",
        f"--processor.jaeger-binary.server-host-port={unused}",
        f"--processor.jaeger-compact.server-host-port={unused}",
        f"--processor.zipkin-compact.server-host-port={unused}",
        f"--query.grpc-server.host-port={unused}",
    ]
    # JAEGER_DISABLED stops Jaeger from tracing its own queries.
    processes.start("jaeger", command, JAEGER_DISABLED="true", SPAN_STORAGE_TYPE="memory")
    processes.wait_for("Jaeger", lambda: request(f"http://{ui}/api/services"))
    return f"http://{ui}", f"http://{zipkin}/api/v2/spans"


def check_jaeger(ui: str) -> None:
    try:
        request(f"{ui}/api/services")
    except (OSError, ValueError) as error:
        raise DemoError(f"no Jaeger UI at {ui}: {error}. Start Jaeger or correct JAEGER_URL.") from error


def span_names(ui: str, trace_id: str) -> list[str]:
    traces = request(f"{ui}/api/traces/{trace_id}")["data"]
    return [span["operationName"] for trace in traces for span in trace["spans"]]


def show(options: argparse.Namespace, stack: ExitStack) -> None:
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="orbit-traces-"))
    processes = stack.enter_context(closing(Processes(Path(directory))))
    if options.jaeger_urls:
        ui, otlp = options.jaeger_urls
        check_jaeger(ui)
    else:
        ui, zipkin = start_jaeger(processes, options.jaeger_binary)
        otlp = stack.enter_context(bridge(lambda spans: request(zipkin, json.dumps(spans))))

    node = start_shop(processes, options.orbit, otlp)
    print(f"Running {ORDER_ID}: the charge is retried, shipping fails, and the order is compensated.")
    trace_id = start_order(processes, node)
    processes.wait_for(f"the trace to reach Jaeger through {otlp}", lambda: is_complete(span_names(ui, trace_id)))
    print(f"\n  Trace      {ui}/trace/{trace_id}")
    print(f"  Orbit API  {node}")
    print(f"  OTLP/HTTP  {otlp}")
    print(f"  Logs       {directory}")
    print("\nOpen the trace in a browser. Ctrl-C stops the demo and deletes its data.")
    while True:
        time.sleep(0.5)
        processes.check()


def stop(*_: object) -> None:
    # A second signal must not interrupt the clean-up.
    for number in STOP_SIGNALS:
        signal.signal(number, signal.SIG_IGN)
    sys.exit(0)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--orbit", required=True, help="path of the orbit binary")
    jaeger = parser.add_mutually_exclusive_group(required=True)
    jaeger.add_argument("--jaeger-binary", help="path of jaeger-all-in-one 1.31")
    jaeger.add_argument("--jaeger-urls", nargs=2, metavar=("UI", "OTLP"), help="URLs of a running Jaeger")
    options = parser.parse_args()
    for number in STOP_SIGNALS:
        signal.signal(number, stop)
    try:
        with ExitStack() as stack:
            show(options, stack)
    except (DemoError, OSError) as error:
        sys.exit(f"traces: {error}")


if __name__ == "__main__":
    main()
