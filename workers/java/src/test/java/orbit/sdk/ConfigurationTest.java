package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.grpc.ManagedChannel;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ConfigurationTest {
    @Test
    void invalidSettingsAreRefused() {
        for (String address : List.of("", "localhost", "http://127.0.0.1:7401", "127.0.0.1:70000")) {
            assertThrows(IllegalArgumentException.class, () -> Endpoint.of(address));
        }
        var endpoint = Endpoint.of("[::1]:7401, 127.0.0.1:7401");
        assertThrows(IllegalArgumentException.class, () -> endpoint.withToken("two\nlines"));
        var worker = Worker.at(endpoint);
        assertThrows(IllegalArgumentException.class, () -> worker.slots(0));
        assertThrows(IllegalArgumentException.class, () -> worker.slots(Integer.MAX_VALUE));
        assertThrows(IllegalStateException.class, worker::start);
        worker.task("task", "1.0.0", Void.class, (input, ctx) -> 1);
        assertThrows(IllegalArgumentException.class, () -> worker.task("task", "1.0.0", Void.class, (input, ctx) -> 2));
    }

    @Test
    void anIpv6AddressIsKept() {
        ManagedChannel channel = Endpoint.of("[::1]:7401").open("[::1]:7401").shutdownNow();
        assertEquals("[::1]:7401", channel.authority());
    }

    @Test
    void anUnrelatedFileIsNotASessionFile(@TempDir Path dir) throws IOException {
        Path notes = Files.writeString(dir.resolve("notes"), "my notes");
        assertThrows(IllegalArgumentException.class, new SessionFile(notes)::load);
        assertEquals("my notes", Files.readString(notes));
    }
}
