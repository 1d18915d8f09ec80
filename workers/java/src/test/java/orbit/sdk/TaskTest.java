package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.math.BigDecimal;
import java.math.BigInteger;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

class TaskTest {
    record Charge(long cents, String note) {}

    private static Failure failureOf(TaskTester tester, Object input) {
        return assertThrows(Failure.class, () -> tester.run(input, Object.class));
    }

    private static Failure failureOf(Handler<Object, ?> handler) {
        return failureOf(TaskTester.of(Object.class, handler), null);
    }

    @Test
    void numbersKeepTheirPrecision() {
        var numbers = List.of(9007199254740993L, BigInteger.TEN.pow(30), new BigDecimal("0.12345678901234567890123"));
        assertEquals(numbers, TaskTester.of(Object.class, (input, ctx) -> input).run(numbers, List.class));
    }

    @Test
    void invalidInputNamesTheField() {
        var tester = TaskTester.of(Charge[].class, (charges, ctx) -> charges[0].cents());
        for (Object charge : List.of(Map.of(), Map.of("cents", "5"), Map.of("cents", 5.5))) {
            Failure failure = failureOf(tester, List.of(charge));
            assertEquals("INVALID_INPUT", failure.code());
            assertTrue(failure.getMessage().contains("$[0].cents"), failure.getMessage());
        }
        assertEquals(
                "INVALID_INPUT",
                failureOf(tester, List.of(Map.of("cents", 5, "note", 5))).code());
        assertEquals("INVALID_INPUT", failureOf(tester, null).code());
        assertEquals(5, tester.run(List.of(Map.of("cents", 5, "extra", 1)), Integer.class));
    }

    @Test
    void outputsThatAreNotJsonAreRefused() {
        List<Object> cycle = new ArrayList<>();
        cycle.add(cycle);
        for (Object value : List.of(Double.NaN, Float.NaN, new double[] {Double.NaN}, new Object(), cycle)) {
            assertEquals(
                    "INVALID_OUTPUT",
                    failureOf((input, ctx) -> Map.of("value", value)).code());
        }
    }

    @Test
    void aFailureSurvivesAFutureAndInvalidDetails() {
        var thrown = new Failure("REFUSED", "no").retryable(false).details(Double.NaN);
        Failure failure =
                failureOf((input, ctx) -> CompletableFuture.failedFuture(thrown).join());
        assertEquals("REFUSED", failure.code());
        assertFalse(failure.retryable());
        assertTrue(failure.getMessage().contains("details dropped"));
    }

    @Test
    void aFailureCarriesItsRetryDelay() {
        assertEquals(Duration.ofMillis(1500), reportedDelay(Duration.ofMillis(1500)));
        assertEquals(Duration.ofMillis(Long.MAX_VALUE), reportedDelay(Duration.ofSeconds(Long.MAX_VALUE)));
        assertNull(reportedDelay(Duration.ofSeconds(-1)));
        assertNull(reportedDelay(null));
    }

    private static Duration reportedDelay(Duration delay) {
        var thrown = new Failure("BUSY", "later").retryAfter(delay);
        return failureOf((input, ctx) -> CompletableFuture.failedFuture(thrown)).retryAfter();
    }

    @Test
    void anErrorHasAnUnknownOutcome() {
        Failure failure = failureOf((input, ctx) -> {
            throw new StackOverflowError();
        });
        assertEquals("UNHANDLED_ERROR", failure.code());
        assertTrue(failure.retryable() && failure.unknown());
    }

    @Test
    void cancellationInterruptsOnlyTheHandler() {
        var waiting = TaskTester.of(Void.class, (input, ctx) -> new CompletableFuture<>().get());
        assertEquals("STOPPED", failureOf(waiting.cancel(), null).code());
        var ignoring = TaskTester.of(Void.class, (input, ctx) -> ctx.cancelled());
        assertTrue(ignoring.cancel().run(null, Boolean.class));
        assertFalse(Thread.interrupted());
    }

    @Test
    void aTestCanSetTheContextAndObserveHeartbeats() {
        var tester = TaskTester.of(Void.class, (input, ctx) -> {
            ctx.heartbeat(ctx.lastDetails(Integer.class).orElseThrow() + 1);
            return List.of(ctx.idempotencyKey(), ctx.redelivery());
        });
        tester.lastDetails(3).idempotencyKey("key").redelivery(true);
        assertEquals(List.of("key", true), tester.run(null, List.class));
        assertEquals(List.of(4), tester.heartbeats(Integer.class));
    }
}
