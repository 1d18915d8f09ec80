package orbit.sdk;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import jakarta.validation.constraints.Positive;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.concurrent.SubmissionPublisher;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.slf4j.MDC;

class ResultTest {
    record Booking(Instant at, LocalDate day, Optional<String> note) {}

    record Charge(@Positive long cents) {}

    static final class Unreadable extends RuntimeException {
        private static final long serialVersionUID = 1;

        @Override
        public String getMessage() {
            throw new IllegalStateException();
        }

        @Override
        public synchronized Throwable getCause() {
            throw new StackOverflowError();
        }
    }

    private static Failure failureOf(Handler<Object, ?> handler) {
        return assertThrows(
                Failure.class, () -> TaskTester.of(Object.class, handler).run(null, Object.class));
    }

    private static Failure reportOf(Exception error) {
        return failureOf((input, ctx) -> {
            throw error;
        });
    }

    @Test
    void everyKindOfFutureIsAwaited() {
        var plain = new FutureTask<>(() -> 7);
        plain.run();
        var later =
                CompletableFuture.supplyAsync(() -> 7, CompletableFuture.delayedExecutor(50, TimeUnit.MILLISECONDS));
        for (Object future :
                List.of(later, plain, CompletableFuture.completedStage(7), CompletableFuture.completedFuture(plain))) {
            assertEquals(7, TaskTester.of(Void.class, (input, ctx) -> future).run(null, Object.class));
        }
    }

    @Test
    void aFailedFutureFailsTheTask() {
        assertEquals(
                "REFUSED",
                failureOf((input, ctx) -> CompletableFuture.failedFuture(new Failure("REFUSED", "no")))
                        .code());
        assertEquals(
                "java.io.IOException: gone",
                failureOf((input, ctx) -> CompletableFuture.failedFuture(new IOException("gone")))
                        .getMessage());
    }

    @Test
    void cancellingATaskCancelsItsFuture() {
        var future = new CompletableFuture<>();
        var tester = TaskTester.of(Void.class, (input, ctx) -> future).cancel();
        assertEquals(
                "STOPPED",
                assertThrows(Failure.class, () -> tester.run(null, Object.class))
                        .code());
        assertTrue(future.isCancelled());
    }

    @Test
    void outputsThatJsonWouldLoseAreRefused() {
        var publisher = new SubmissionPublisher<>();
        for (Object output :
                List.of(List.of(new CompletableFuture<>()), publisher, List.of(publisher), Map.of(1, "a", "1", "b"))) {
            assertEquals("INVALID_OUTPUT", failureOf((input, ctx) -> output).code(), output.toString());
        }
    }

    @Test
    void timesAndOptionalsNeedNoModule() {
        var json = Map.of("at", "2030-01-02T03:04:05.000000006Z", "day", "2030-01-02", "note", "window");
        assertEquals(
                json, TaskTester.of(Booking.class, (booking, ctx) -> booking).run(json, Map.class));
    }

    @Test
    void declaredConstraintsAreChecked() {
        var tester = TaskTester.of(Charge[].class, (charges, ctx) -> charges.length);
        assertEquals(1, tester.run(List.of(new Charge(5)), Integer.class));
        var failure = assertThrows(Failure.class, () -> tester.run(List.of(new Charge(-5)), Object.class));
        assertEquals("INVALID_INPUT", failure.code());
        assertTrue(failure.getMessage().contains("$[0].cents"), failure.getMessage());
    }

    @Test
    void theOutermostWrappedFailureKeepsItsFields() {
        var outer = new Failure("OUTER", "no").retryable(false);
        outer.initCause(new Failure("INNER", "no"));
        Failure failure = reportOf(new IllegalStateException(new IOException(outer)));
        assertEquals("OUTER", failure.code());
        assertEquals("no", failure.getMessage());
        assertFalse(failure.retryable());
        assertNull(failure.details());
    }

    @Test
    void causesAndTheStackAreReportedWithinBounds() {
        Exception error = new IOException("root");
        assertEquals(
                "java.lang.Exception: top; caused by java.io.IOException: root",
                reportOf(new Exception("top", error)).getMessage());
        for (int depth = 0; depth < 20; depth++) {
            error = new Exception("€".repeat(2_000), error);
        }
        Failure failure = reportOf(new Exception("top", error));
        assertEquals(
                "java.lang.Exception: top".length() + 8 * "; caused by ".length() + 8_000,
                failure.getMessage().length());
        String stack = (String) ((Map<?, ?>) failure.details()).get("stack");
        assertTrue(stack.contains("causesAndTheStackAreReportedWithinBounds"), stack);
        assertTrue(stack.getBytes(StandardCharsets.UTF_8).length <= 8_192);
    }

    @Test
    void anUnreadableErrorIsReportedByItsType() {
        Failure failure = reportOf(new Unreadable());
        assertEquals("UNHANDLED_ERROR", failure.code());
        assertEquals(Unreadable.class.getName(), failure.getMessage());
    }

    @Test
    void theLogContextLastsForOneAttempt() {
        var tester = TaskTester.of(Void.class, (input, ctx) -> MDC.getCopyOfContextMap())
                .attempt(3);
        assertEquals(
                Map.of(
                        "workflow",
                        "test",
                        "execution",
                        "test",
                        "run",
                        "1",
                        "step",
                        "test",
                        "task",
                        "test",
                        "attempt",
                        "3"),
                tester.run(null, Map.class));
        assertNull(MDC.get("attempt"));
    }

    @Test
    void interceptorsWrapTheInputCheckInOrder() {
        var tester = TaskTester.of(Integer.class, (input, ctx) -> input);
        for (String name : List.of("outer", "inner")) {
            tester.interceptor(new Interceptor() {
                @Override
                public Object interceptTask(Context ctx, Callable<Object> next) throws Exception {
                    try {
                        return name + " " + next.call();
                    } catch (Failure failure) {
                        return name + " " + failure.code();
                    }
                }
            });
        }
        assertEquals("outer inner 1", tester.run(1, String.class));
        assertEquals("outer inner INVALID_INPUT", tester.run("one", String.class));
    }
}
