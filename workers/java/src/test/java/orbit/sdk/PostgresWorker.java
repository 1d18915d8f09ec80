package orbit.sdk;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.zaxxer.hikari.HikariDataSource;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Objects;

/** The fixture that cluster-tests/postgres/README.md specifies. */
public final class PostgresWorker {
    private static final String VERSION = "1.0.0";

    record Script(List<String> run, List<String> undo, String mode, String note) {
        // A compensation in another language reads this, and may not accept null.
        Script {
            run = Objects.requireNonNullElse(run, List.of());
            undo = Objects.requireNonNullElse(undo, List.of());
            mode = Objects.requireNonNullElse(mode, "");
            note = Objects.requireNonNullElse(note, "");
        }
    }

    record Delivery(String task, String key, Object input) {}

    record Refusal(String code, String message, boolean retryable, boolean unknown) {}

    private PostgresWorker() {}

    /** Runs as a worker, or answers calls on standard input. */
    public static void main(String[] args) throws IOException {
        Map<String, String> env = System.getenv();
        int slots = Integer.parseInt(env.get("ORBIT_SLOTS"));
        var pool = new HikariDataSource();
        pool.setJdbcUrl("jdbc:" + env.get("DATABASE_URL"));
        pool.setMinimumIdle(1);
        pool.setMaximumPoolSize(slots);
        var db = new Postgres(pool);
        if (env.containsKey("POOLED")) {
            pool.addDataSourceProperty("prepareThreshold", "0");
            db = new Postgres(pool, Postgres.Isolation.SERIALIZABLE);
        }
        Handler<Script, Object> apply = db.transaction(PostgresWorker::apply);
        Handler<Object, Object> revert = db.compensation(Script.class, PostgresWorker::revert);
        if (!env.containsKey("ORBIT_ADDRESSES")) {
            answerCalls(apply, revert);
            return;
        }
        Worker.at(env.get("ORBIT_ADDRESSES").split(","))
                .id(env.get("ORBIT_WORKER_ID"))
                .slots(slots)
                .task("apply", VERSION, Script.class, apply)
                .task("revert", VERSION, Object.class, revert)
                .task("plain", VERSION, Script.class, (script, ctx) -> {
                    try (Connection tx = pool.getConnection()) {
                        tx.setAutoCommit(false);
                        Object output = apply(script, tx, ctx);
                        tx.commit();
                        return output;
                    }
                })
                .run();
    }

    private static void answerCalls(Handler<Script, Object> apply, Handler<Object, Object> revert) throws IOException {
        var json = new ObjectMapper();
        var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            Delivery call = json.readValue(line, Delivery.class);
            TaskTester tester = call.task().equals("apply")
                    ? TaskTester.of(Script.class, apply)
                    : TaskTester.of(Object.class, revert);
            Object outcome;
            try {
                Object output = tester.idempotencyKey(call.key()).run(call.input(), Object.class);
                outcome = Collections.singletonMap("output", output);
            } catch (Failure f) {
                outcome = new Refusal(f.code(), f.getMessage(), f.retryable(), f.unknown());
            }
            System.out.write(json.writeValueAsBytes(outcome));
            System.out.println();
        }
    }

    private static Object apply(Script script, Connection tx, Context ctx) throws SQLException, InterruptedException {
        try {
            execute(tx, script.run());
        } catch (SQLException error) {
            if (!script.mode().equals("swallow")) {
                throw error;
            }
        }
        return switch (script.mode()) {
            case "refuse" -> throw new Failure("REFUSED", null).retryable(false);
            case "defer" -> {
                ctx.completionToken();
                yield ctx.defer();
            }
            case "nan" -> Double.NaN;
            case "surrogate" -> String.valueOf(Character.MIN_HIGH_SURROGATE);
            case "null" -> null;
            default -> script;
        };
    }

    private static String revert(Script script, Connection tx, Context ctx) throws SQLException {
        execute(tx, script.undo());
        return "undid " + script.note();
    }

    private static void execute(Connection tx, List<String> statements) throws SQLException {
        try (Statement statement = tx.createStatement()) {
            for (String sql : statements) {
                statement.execute(sql);
            }
        }
    }
}
