package orbit.sdk;

/** A number of executions. If {@code atLeast} is true, the node stopped counting early. */
public record ExecutionCount(long count, boolean atLeast) {}
