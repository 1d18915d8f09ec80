package orbit.sdk;

import io.grpc.Channel;
import io.grpc.ChannelCredentials;
import io.grpc.ClientInterceptors;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.TlsChannelCredentials;
import io.grpc.stub.MetadataUtils;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Supplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The addresses of a cluster and the credentials for it. Immutable. */
public final class Endpoint {
    private static final Pattern ADDRESS = Pattern.compile("(?:[\\w.-]+|\\[[\\p{XDigit}:.]+]):([1-9]\\d{0,4})");
    private static final Pattern TOKEN = Pattern.compile("[!-~]+");

    private final List<String> addresses;
    private final ChannelCredentials credentials;
    private final Supplier<String> token;

    private Endpoint(List<String> addresses, ChannelCredentials credentials, Supplier<String> token) {
        this.addresses = addresses;
        this.credentials = credentials;
        this.token = token;
    }

    /** Nodes at {@code host:port} addresses, which may be comma-separated, without TLS or a token. */
    public static Endpoint of(String... addresses) {
        List<String> list = List.of(String.join(",", addresses).strip().split("\\s*,\\s*", -1));
        for (String address : list) {
            Matcher match = ADDRESS.matcher(address);
            if (!match.matches() || Integer.parseInt(match.group(1)) > 65_535) {
                throw new IllegalArgumentException(
                        "'" + address + "' is not an address of the form host:port, such as 127.0.0.1:7401");
            }
        }
        return new Endpoint(list, InsecureChannelCredentials.create(), null);
    }

    /** A copy that uses TLS with the JVM's trust store. */
    public Endpoint withTls() {
        return new Endpoint(addresses, TlsChannelCredentials.create(), token);
    }

    /** A copy that uses TLS with the CA certificates in a PEM file. */
    public Endpoint withTls(Path ca) throws IOException {
        var tls = TlsChannelCredentials.newBuilder().trustManager(ca.toFile());
        return new Endpoint(addresses, tls.build(), token);
    }

    /** A copy that uses mutual TLS. The files are PEM, and the key is unencrypted PKCS #8. */
    public Endpoint withTls(Path ca, Path cert, Path key) throws IOException {
        var tls = TlsChannelCredentials.newBuilder().trustManager(ca.toFile()).keyManager(cert.toFile(), key.toFile());
        return new Endpoint(addresses, tls.build(), token);
    }

    /** A copy that sends a bearer token. */
    public Endpoint withToken(String value) {
        String checked = checkToken(value);
        return withToken(() -> checked);
    }

    /** A copy that gets a bearer token for each request or stream. The supplier should return quickly. */
    public Endpoint withToken(Supplier<String> supplier) {
        return new Endpoint(addresses, credentials, Objects.requireNonNull(supplier, "supplier"));
    }

    /**
     * A copy that reads a bearer token from a file for each request or stream. While the file is missing or empty, the
     * last token stays in use. After UNAUTHENTICATED, a request is retried once if the token has changed.
     */
    public Endpoint withTokenFile(Path file) throws IOException {
        var last = new AtomicReference<>(checkToken(Files.readString(file)));
        return withToken(() -> {
            try {
                String text = Files.readString(file);
                return last.updateAndGet(previous -> text.isBlank() ? previous : text);
            } catch (IOException beingReplaced) {
                return last.get();
            }
        });
    }

    List<String> addresses() {
        return addresses;
    }

    ManagedChannel open(String address) {
        return Grpc.newChannelBuilder("dns:///" + address.replace("[", "%5B").replace("]", "%5D"), credentials)
                // The node's payload limit is configurable, and older nodes do not bound their messages.
                .maxInboundMessageSize(Integer.MAX_VALUE)
                .keepAliveTime(10, TimeUnit.SECONDS)
                .keepAliveTimeout(10, TimeUnit.SECONDS)
                .disableRetry()
                .build();
    }

    /** The current bearer token, or null. */
    String readToken() {
        return token == null ? null : checkToken(token.get());
    }

    /** False if the token is the same or cannot be read. */
    boolean tokenDiffers(String sent) {
        try {
            return !Objects.equals(sent, readToken());
        } catch (RuntimeException e) {
            Log.warn("cannot read the token: " + e);
            return false;
        }
    }

    /** A view of the channel that sends the current token. */
    Channel authorised(Channel channel) {
        return withHeaders(channel, headers(readToken()));
    }

    static Channel withHeaders(Channel channel, Metadata headers) {
        return ClientInterceptors.intercept(channel, MetadataUtils.newAttachHeadersInterceptor(headers));
    }

    static Metadata headers(String bearerToken) {
        var headers = new Metadata();
        if (bearerToken != null) {
            headers.put(header("authorization"), "Bearer " + bearerToken);
        }
        return headers;
    }

    static Metadata.Key<String> header(String name) {
        return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
    }

    private static String checkToken(String value) {
        if (value == null || !TOKEN.matcher(value.strip()).matches()) {
            throw new IllegalArgumentException("the token must be non-empty printable ASCII without spaces");
        }
        return value.strip();
    }
}
