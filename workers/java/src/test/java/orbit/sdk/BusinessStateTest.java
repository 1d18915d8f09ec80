package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import orbit.api.v1.Orbit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class BusinessStateTest {
    private DevNode node;
    private Client client;

    @BeforeEach
    void startNode() throws Exception {
        node = DevNode.start();
        client = node.client();
        client.deploy(Files.readString(Path.of("../testdata/business-state.yaml")));
    }

    @AfterEach
    void stopNode() {
        node.close();
    }

    private void assertMatches(ExecutionFilter filter, String... ids) throws InterruptedException {
        assertEquals(Set.of(ids), client.list(filter).map(ExecutionSummary::id).collect(Collectors.toSet()));
        assertEquals(ids.length, client.count(filter).count());
    }

    @Test
    void filters() throws Exception {
        List<String> teams = List.of("a,b", "a", "c\"");
        for (int size = 0; size < teams.size(); size++) {
            client.start("ticket", Map.of("team", teams.get(size), "size", size), new StartOptions().id("t" + size));
        }
        client.start("checkout", Map.of(), new StartOptions().id("c"));
        while (client.count(new ExecutionFilter().status("FAILED")).count() < 2) {
            Thread.sleep(20);
        }
        String child = client.list(new ExecutionFilter().workflow("payment"))
                .findFirst()
                .orElseThrow()
                .id();
        Instant later = Instant.now().plusSeconds(3_600);
        assertMatches(new ExecutionFilter().workflows(List.of("payment", "checkout")), "c", child);
        assertMatches(new ExecutionFilter().attributeIn("team", List.of("a,b", "c\"")), "t0", "t2");
        assertMatches(new ExecutionFilter().attributeIn("size", List.of(0, 1)), "t0", "t1");
        assertMatches(new ExecutionFilter().attribute("*", "a"), "t1");
        assertMatches(new ExecutionFilter().problem("stuck"));
        assertMatches(new ExecutionFilter().errorCode("CARD_DECLINED").workflows(List.of("payment", "ticket")), child);
        assertMatches(new ExecutionFilter().parent("c"), child);
        assertMatches(new ExecutionFilter().idPrefix("t1"), "t1");
        assertMatches(new ExecutionFilter().step("open"), "t0", "t1", "t2");
        assertMatches(new ExecutionFilter().finishedUntil(later), "c", child);
        assertMatches(new ExecutionFilter().finishedSince(later));
        assertThrows(IllegalArgumentException.class, () -> new ExecutionFilter().workflows(List.of()));
        assertThrows(IllegalArgumentException.class, () -> new ExecutionFilter().workflows(List.of("a,b")));
        assertThrows(IllegalArgumentException.class, () -> new ExecutionFilter().attributeIn("team", List.of()));
    }

    @Test
    void theFeedBeginsNowAndResumesAtACursor() throws Exception {
        var options = new ChangeOptions().workflows(List.of("pay*")).statuses(List.of("failed"));
        assertFalse(options.newRequest(Duration.ofMinutes(1)).hasWaitMs());
        String cursor = client.readChanges(options, Duration.ZERO).cursor();
        var pages = client.followChanges(options);
        client.start("payment", Map.of(), new StartOptions().id("p"));
        Orbit.ExecutionChange change =
                pages.flatMap(page -> page.changes().stream()).findFirst().orElseThrow();
        assertEquals("p CARD_DECLINED", change.getExecutionId() + " " + change.getErrorCode());
        assertTrue(change.getExpectedFailure());
        assertEquals(
                List.of(change),
                client.readChanges(options.fromOldest(), Duration.ZERO).changes());
        assertEquals(
                List.of(change),
                client.readChanges(options.cursor(cursor), Duration.ZERO).changes());
        assertThrows(IllegalArgumentException.class, () -> options.kinds(List.of()));
        try (var other = DevNode.start()) {
            var error = assertThrows(OrbitException.class, () -> other.client().followChanges(options));
            assertEquals("CURSOR_EXPIRED", error.code());
        }
    }
}
