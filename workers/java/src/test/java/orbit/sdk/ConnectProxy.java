package orbit.sdk;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** An HTTP CONNECT proxy that tunnels every connection to one loopback port. */
final class ConnectProxy implements AutoCloseable {
    private final ServerSocket server = new ServerSocket(0, 0, InetAddress.getByName("127.0.0.1"));
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final Set<String> requests = ConcurrentHashMap.newKeySet();

    ConnectProxy(int targetPort) throws IOException {
        threads.submit(() -> {
            while (true) {
                Socket client = server.accept();
                threads.submit(() -> tunnel(client, targetPort));
            }
        });
    }

    int port() {
        return server.getLocalPort();
    }

    Set<String> requests() {
        return requests;
    }

    private long tunnel(Socket client, int targetPort) throws IOException {
        try (client;
                var target = new Socket(server.getInetAddress(), targetPort)) {
            var head = new StringBuilder();
            while (head.indexOf("\r\n\r\n") < 0) {
                head.appendCodePoint(client.getInputStream().read());
            }
            requests.add(head.substring(0, head.indexOf(" ")));
            client.getOutputStream().write("HTTP/1.1 200 OK\r\n\r\n".getBytes(StandardCharsets.US_ASCII));
            threads.submit(() -> target.getInputStream().transferTo(client.getOutputStream()));
            return client.getInputStream().transferTo(target.getOutputStream());
        }
    }

    @Override
    public void close() throws IOException {
        server.close();
        threads.shutdownNow();
    }
}
