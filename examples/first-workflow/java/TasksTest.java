package app;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import orbit.sdk.DevNode;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class TasksTest {
    @Test
    @Timeout(60)
    void confirmedUserKeepsTheAccount() throws Exception {
        try (var node = DevNode.start()) {
            node.client().deploy(Files.readString(Path.of("workflows/signup.yaml")));
            node.start(Tasks.worker(node.address()));
            var signup = node.client().start("signup", new Tasks.User("ann@example.com"));
            signup.signal("confirm", Map.of());
            assertEquals(Map.of("account", "user:ann@example.com"), signup.result(Map.class));
        }
    }
}
