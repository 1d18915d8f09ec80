package orbit.sdk;

import java.util.List;
import java.util.Optional;

/** A page of executions. Only an empty cursor marks the end; a short or empty page does not. */
public record ExecutionPage(List<ExecutionSummary> executions, Optional<String> nextCursor) {}
