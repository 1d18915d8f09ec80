package orbit.sdk;

import java.time.Instant;
import java.time.OffsetDateTime;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.temporal.TemporalAccessor;
import java.util.Arrays;
import java.util.Collection;
import java.util.Date;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import orbit.api.v1.Orbit;

/** Selects executions. An execution must match every condition that is set. */
public final class ExecutionFilter {
    private final Orbit.ExecutionFilter.Builder filter = Orbit.ExecutionFilter.newBuilder();
    /** Empty unless there are several. */
    private List<String> statuses = List.of();

    /** Matches all executions. */
    public ExecutionFilter() {}

    /** Matches any of the statuses, such as RUNNING or FAILED. */
    public ExecutionFilter status(String... values) {
        if (values.length == 0) {
            throw new IllegalArgumentException("give at least one status");
        }
        if (values.length == 1) {
            filter.setStatus(values[0]);
            statuses = List.of();
        } else {
            filter.clearStatus();
            statuses = Arrays.stream(values)
                    .map(value -> value.toUpperCase(Locale.ROOT))
                    .toList();
        }
        return this;
    }

    /** Matches a workflow. */
    public ExecutionFilter workflow(String value) {
        filter.setWorkflow(value);
        return this;
    }

    /** Matches any of the workflows. Throws IllegalArgumentException if there is none. */
    public ExecutionFilter workflows(Collection<String> names) {
        if (atLeastOne("workflow", names).stream().anyMatch(name -> name.isEmpty() || name.contains(","))) {
            throw new IllegalArgumentException("a workflow name cannot be empty or have a comma: " + names);
        }
        // An older node refuses a key with a dollar sign, whereas it would ignore a new field.
        return attribute("$workflows", String.join(",", names));
    }

    /** Matches a workflow version. */
    public ExecutionFilter version(String value) {
        filter.setVersion(value);
        return this;
    }

    /** Matches executions that a schedule started. */
    public ExecutionFilter schedule(String id) {
        filter.setSchedule(id);
        return this;
    }

    /** Matches executions created at or after this time. */
    public ExecutionFilter since(Instant value) {
        filter.setSinceMs(Math.max(0, value.toEpochMilli()));
        return this;
    }

    /** Matches executions created before this time. */
    public ExecutionFilter until(Instant value) {
        filter.setUntilMs(Math.max(0, value.toEpochMilli()));
        return this;
    }

    /** Matches executions with suspended units. */
    public ExecutionFilter attention() {
        filter.setAttention(true);
        return this;
    }

    /** Matches a kind of problem, such as no_worker, or with stuck any that blocks an unfinished execution. */
    public ExecutionFilter problem(String kind) {
        filter.setProblem(kind);
        return this;
    }

    /** Matches executions that failed with this code, or that have a suspended or retrying step with it. */
    public ExecutionFilter errorCode(String code) {
        filter.setErrorCode(code);
        return this;
    }

    /** Matches the children of an execution. */
    public ExecutionFilter parent(String id) {
        filter.setParent(id);
        return this;
    }

    /** Matches executions whose id starts with this text. */
    public ExecutionFilter idPrefix(String value) {
        filter.setIdPrefix(value);
        return this;
    }

    /** Matches executions that are at this step, as {@code orbit steps} names it. */
    public ExecutionFilter step(String name) {
        return attribute("$step", name);
    }

    /** Matches executions that ended at or after this time. */
    public ExecutionFilter finishedSince(Instant value) {
        return attribute("$finished_since", Math.max(0, value.toEpochMilli()));
    }

    /** Matches executions that ended before this time. */
    public ExecutionFilter finishedUntil(Instant value) {
        return attribute("$finished_until", Math.max(0, value.toEpochMilli()));
    }

    /**
     * Matches an attribute, whose value is a string, a number, a boolean or a time with a zone, such as an Instant.
     * A name such as {@code amount.gt} compares, and {@code *} stands for any attribute.
     * Throws IllegalArgumentException for a value that is not a scalar, such as a list.
     */
    public ExecutionFilter attribute(String name, Object value) {
        filter.putAttributes(name, scalarText(name, value));
        return this;
    }

    /** Matches any of these values of an attribute. Throws IllegalArgumentException if there is none. */
    public ExecutionFilter attributeIn(String name, Collection<?> values) {
        List<String> texts = atLeastOne("value of " + name, values).stream()
                .map(value -> scalarText(name, value))
                .toList();
        return attribute(
                name + ".in", Payloads.encode(JacksonCodec.DEFAULT, texts).toStringUtf8());
    }

    /** Refuses an empty list, which a node would take for no filter. */
    static <T> Collection<T> atLeastOne(String subject, Collection<T> values) {
        if (values.isEmpty()) {
            throw new IllegalArgumentException("give at least one " + subject);
        }
        return values;
    }

    private static String scalarText(String name, Object value) {
        if (!isScalar(value)) {
            throw new IllegalArgumentException(
                    "the attribute " + name + " takes one string, number, boolean or Instant, but is " + value);
        }
        return text(value);
    }

    /** An object with a text of its own, such as a UUID or an enum, counts as a scalar. */
    private static boolean isScalar(Object value) {
        if (value == null || value instanceof Collection || value instanceof Map || value instanceof Optional) {
            return false;
        }
        if (value instanceof Double || value instanceof Float) {
            return Double.isFinite(((Number) value).doubleValue());
        }
        Class<?> type = value.getClass();
        String generatedPrefix = value instanceof Record ? type.getSimpleName() + "[" : type.getName() + "@";
        return value instanceof String || !value.toString().startsWith(generatedPrefix);
    }

    /** The toString of these times is not RFC 3339: it has the name of a zone, or omits seconds that are zero. */
    private static String text(Object value) {
        if (value instanceof OffsetDateTime || value instanceof ZonedDateTime) {
            return DateTimeFormatter.ISO_OFFSET_DATE_TIME.format((TemporalAccessor) value);
        }
        // The subclasses in java.sql have their own texts, and not all are instants.
        return value.getClass() == Date.class ? ((Date) value).toInstant().toString() : value.toString();
    }

    Orbit.CountExecutionsRequest countRequest() {
        return Orbit.CountExecutionsRequest.newBuilder()
                .setFilter(filter)
                .addAllStatuses(statuses)
                .build();
    }

    Orbit.ListExecutionsRequest.Builder listRequest() {
        var request = Orbit.ListExecutionsRequest.newBuilder().addAllStatuses(statuses);
        // The list request repeats the fields of the filter under the same names.
        filter.build().getAllFields().forEach((field, value) -> {
            if (!field.isMapField()) {
                request.setField(request.getDescriptorForType().findFieldByName(field.getName()), value);
            }
        });
        return request.putAllAttributes(filter.getAttributesMap());
    }
}
