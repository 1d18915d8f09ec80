package orbit.sdk;

import com.google.protobuf.ByteString;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.sql.DataSource;

/**
 * Wraps task handlers so that their writes to PostgreSQL commit once. The database needs orbit.sql.
 *
 * <p>The protocol is in the SQL functions. An attempt is: BEGIN, orbit.begin_…, the body, orbit.finish, COMMIT.
 */
public final class Postgres {
    private static final int MAX_REPEATS = 10;
    private static final int MAX_CAUSES = 32;
    private static final String BEGIN_STEP = "SELECT claimed, stored FROM orbit.begin_step(?, ?, ?, ?, ?)";
    private static final String BEGIN_COMPENSATION = "SELECT claimed, stored FROM orbit.begin_compensation(?, ?, ?)";
    private static final String FINISH = "SELECT orbit.finish(?, ?)";
    private static final Pattern REFUSAL = Pattern.compile("orbit: (\\w+): (.*)");
    // SQLSTATEs.
    private static final Set<String> CONFLICTS = Set.of("40001", "40P01");
    private static final String ABORTED = "25P02";
    private static final String REFUSED = "OR001";
    private static final String REFUSED_UNKNOWN = "OR002";

    private final DataSource source;
    private final Isolation isolation;

    /** The isolation level of the transactions. */
    public enum Isolation {
        /** The connection's level. */
        DEFAULT,
        READ_COMMITTED,
        REPEATABLE_READ,
        SERIALIZABLE
    }

    /** A task's work. It runs again after a serialization failure or a deadlock, up to ten times per attempt. */
    @FunctionalInterface
    public interface Body<I> {
        /** Returns the output. It must leave {@code tx} open and its input unchanged. */
        Object run(I input, Connection tx, Context ctx) throws Exception;
    }

    /** The key to finish, or null if there is nothing to do, and the JSON that the row has. */
    private record Claim(String key, String stored) {}

    /** Uses connections of this source, with their isolation level. It should be a pool. */
    public Postgres(DataSource source) {
        this(source, Isolation.DEFAULT);
    }

    /** Sets the level in each transaction. Unlike the level of a connection, that works with transaction pooling. */
    public Postgres(DataSource source, Isolation isolation) {
        this.source = Objects.requireNonNull(source, "source");
        this.isolation = Objects.requireNonNull(isolation, "isolation");
    }

    /** A handler whose writes through tx commit once per idempotency key. A repeat returns the stored output. */
    public <I> Handler<I, Object> transaction(Body<I> body) {
        return (input, ctx) -> {
            String json = ctx.payload().toStringUtf8();
            var arguments = List.of(ctx.idempotencyKey(), ctx.taskName(), ctx.executionId(), ctx.stepId(), json);
            return attempt(BEGIN_STEP, arguments, ctx, (_, tx, _) -> body.run(input, tx, ctx));
        };
    }

    /**
     * A handler that undoes a {@link #transaction} once. Register it with the input type Object. Its input needs the
     * step's idempotency_key and unknown.
     *
     * <p>The body receives the step's stored output. If the step has not committed, it is blocked instead.
     */
    public <S> Handler<Object, Object> compensation(Class<S> storedType, Body<S> body) {
        Body<String> decoding = (stored, tx, ctx) -> body.run(decode(stored, storedType, ctx), tx, ctx);
        return (input, ctx) -> {
            String json = ctx.payload().toStringUtf8();
            return attempt(BEGIN_COMPENSATION, List.of(ctx.executionId(), ctx.stepId(), json), ctx, decoding);
        };
    }

    private Object attempt(String begin, List<String> arguments, Context ctx, Body<String> body) throws Exception {
        for (int repeats = 0; ; repeats++) {
            try (Connection tx = source.getConnection()) {
                return transact(tx, begin, arguments, ctx, body);
            } catch (Exception error) {
                if (repeats == MAX_REPEATS || !CONFLICTS.contains(state(error))) {
                    throw explained(error);
                }
            }
            Thread.sleep(ThreadLocalRandom.current().nextLong(2L << repeats));
        }
    }

    private Object transact(Connection tx, String begin, List<String> arguments, Context ctx, Body<String> body)
            throws Exception {
        tx.setAutoCommit(false);
        try {
            if (isolation != Isolation.DEFAULT) {
                try (Statement statement = tx.createStatement()) {
                    statement.execute("SET TRANSACTION ISOLATION LEVEL "
                            + isolation.name().replace('_', ' '));
                }
            }
            Claim claim = claim(tx, begin, arguments);
            if (claim.key() == null) {
                commit(tx);
                return new Payloads.Encoded(ByteString.copyFromUtf8(claim.stored()));
            }
            Object output = body.run(claim.stored(), tx, ctx);
            try (PreparedStatement statement = tx.prepareStatement(FINISH)) {
                statement.setString(1, claim.key());
                statement.setString(2, encode(output, ctx));
                statement.execute();
            }
            commit(tx);
            return output;
        } catch (Throwable error) {
            try {
                tx.rollback();
            } catch (SQLException e) {
                error.addSuppressed(e);
            }
            throw error;
        }
    }

    private static Claim claim(Connection tx, String begin, List<String> arguments) throws SQLException {
        try (PreparedStatement statement = tx.prepareStatement(begin)) {
            for (int index = 0; index < arguments.size(); index++) {
                statement.setString(index + 1, arguments.get(index));
            }
            try (ResultSet row = statement.executeQuery()) {
                row.next();
                return new Claim(row.getString(1), row.getString(2));
            }
        }
    }

    private static void commit(Connection tx) throws SQLException {
        try {
            tx.commit();
        } catch (SQLException error) {
            String state = state(error);
            if (state.isEmpty() || state.startsWith("08") || state.startsWith("57")) {
                throw new Failure("COMMIT_UNKNOWN", "the connection broke during COMMIT: " + error).unknown(true);
            }
            throw error;
        }
    }

    private static String encode(Object output, Context ctx) {
        if (ctx.deferred()) {
            throw invalidOutput("a transaction cannot defer its task, because a repeat would complete it");
        }
        if (output != null && Futures.isAsynchronous(output.getClass())) {
            throw invalidOutput("the output is asynchronous; finish the work before the body returns");
        }
        try {
            return Payloads.encode(ctx.codec(), output).toStringUtf8();
        } catch (RuntimeException | StackOverflowError e) {
            throw invalidOutput("the output is not JSON: " + e);
        }
    }

    private static Failure invalidOutput(String message) {
        return SdkFailure.INVALID_OUTPUT.failure(message + "; rolled back");
    }

    private static <S> S decode(String stored, Class<S> type, Context ctx) {
        try {
            return Payloads.decode(ctx.codec(), ByteString.copyFromUtf8(stored), type);
        } catch (IllegalArgumentException e) {
            throw SdkFailure.INVALID_INPUT.failure("the step's stored output: " + e.getMessage());
        }
    }

    private static Exception explained(Exception error) {
        String state = state(error);
        if (state.equals(ABORTED)) {
            String message = "the body went on after an SQL error; let the error propagate, or use a savepoint";
            return new Failure("TRANSACTION_ABORTED", message).unknown(true);
        }
        if (state.equals(REFUSED) || state.equals(REFUSED_UNKNOWN)) {
            Matcher refusal = REFUSAL.matcher(databaseError(error).getMessage());
            if (refusal.find()) {
                return new Failure(refusal.group(1), refusal.group(2))
                        .retryable(false)
                        .unknown(state.equals(REFUSED_UNKNOWN));
            }
        }
        return error;
    }

    /** The SQLSTATE of the error or of its cause, or an empty string. */
    private static String state(Throwable error) {
        SQLException cause = databaseError(error);
        return cause == null ? "" : Objects.requireNonNullElse(cause.getSQLState(), "");
    }

    private static SQLException databaseError(Throwable error) {
        Throwable cause = error;
        for (int depth = 0; cause != null && depth < MAX_CAUSES; depth++) {
            if (cause instanceof SQLException found) {
                return found;
            }
            cause = cause.getCause();
        }
        return null;
    }
}
