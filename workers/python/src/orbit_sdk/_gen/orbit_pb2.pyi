from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class GetPayloadRequest(_message.Message):
    __slots__ = ("execution_id", "run")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ...) -> None: ...

class GetPayloadResponse(_message.Message):
    __slots__ = ("payload",)
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    payload: bytes
    def __init__(self, payload: _Optional[bytes] = ...) -> None: ...

class RegisterWorkflowsRequest(_message.Message):
    __slots__ = ("source", "format")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    source: str
    format: str
    def __init__(self, source: _Optional[str] = ..., format: _Optional[str] = ...) -> None: ...

class RegisterWorkflowsResponse(_message.Message):
    __slots__ = ("workflows",)
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    workflows: _containers.RepeatedCompositeFieldContainer[RegisteredWorkflow]
    def __init__(self, workflows: _Optional[_Iterable[_Union[RegisteredWorkflow, _Mapping]]] = ...) -> None: ...

class RegisteredWorkflow(_message.Message):
    __slots__ = ("name", "version", "definition_hash", "created", "warnings", "has_outdated_pins")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_HASH_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    HAS_OUTDATED_PINS_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    definition_hash: str
    created: bool
    warnings: _containers.RepeatedScalarFieldContainer[str]
    has_outdated_pins: bool
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., definition_hash: _Optional[str] = ..., created: _Optional[bool] = ..., warnings: _Optional[_Iterable[str]] = ..., has_outdated_pins: _Optional[bool] = ...) -> None: ...

class ListWorkflowsRequest(_message.Message):
    __slots__ = ("limit", "cursor")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    limit: int
    cursor: str
    def __init__(self, limit: _Optional[int] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListWorkflowsResponse(_message.Message):
    __slots__ = ("workflows", "next_cursor")
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    workflows: _containers.RepeatedCompositeFieldContainer[WorkflowSummary]
    next_cursor: str
    def __init__(self, workflows: _Optional[_Iterable[_Union[WorkflowSummary, _Mapping]]] = ..., next_cursor: _Optional[str] = ...) -> None: ...

class WorkflowSummary(_message.Message):
    __slots__ = ("name", "version", "description", "definition_hash", "steps", "tasks", "withdrawn_at_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DESCRIPTION_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_HASH_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    WITHDRAWN_AT_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    description: str
    definition_hash: str
    steps: _containers.RepeatedScalarFieldContainer[str]
    tasks: _containers.RepeatedScalarFieldContainer[str]
    withdrawn_at_ms: int
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., description: _Optional[str] = ..., definition_hash: _Optional[str] = ..., steps: _Optional[_Iterable[str]] = ..., tasks: _Optional[_Iterable[str]] = ..., withdrawn_at_ms: _Optional[int] = ...) -> None: ...

class GetWorkflowRequest(_message.Message):
    __slots__ = ("name", "version", "source")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    source: bool
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., source: _Optional[bool] = ...) -> None: ...

class GetWorkflowResponse(_message.Message):
    __slots__ = ("name", "version", "definition_hash", "document")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_HASH_FIELD_NUMBER: _ClassVar[int]
    DOCUMENT_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    definition_hash: str
    document: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., definition_hash: _Optional[str] = ..., document: _Optional[str] = ...) -> None: ...

class StartExecutionRequest(_message.Message):
    __slots__ = ("workflow", "version", "input", "execution_id", "fairness_key", "priority", "start_at_ms", "start_after_ms", "wait_ms")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    START_AT_MS_FIELD_NUMBER: _ClassVar[int]
    START_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    version: str
    input: bytes
    execution_id: str
    fairness_key: str
    priority: int
    start_at_ms: int
    start_after_ms: int
    wait_ms: int
    def __init__(self, workflow: _Optional[str] = ..., version: _Optional[str] = ..., input: _Optional[bytes] = ..., execution_id: _Optional[str] = ..., fairness_key: _Optional[str] = ..., priority: _Optional[int] = ..., start_at_ms: _Optional[int] = ..., start_after_ms: _Optional[int] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class StartExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "run", "created", "state", "warning")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    created: bool
    state: ExecutionState
    warning: str
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., created: _Optional[bool] = ..., state: _Optional[_Union[ExecutionState, _Mapping]] = ..., warning: _Optional[str] = ...) -> None: ...

class ListExecutionsRequest(_message.Message):
    __slots__ = ("status", "workflow", "limit", "cursor", "version", "since_ms", "until_ms", "attention", "attributes", "statuses", "schedule", "problem", "error_code", "parent", "id_prefix", "oldest_first", "explain", "partial")
    class AttributesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    STATUS_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    ATTENTION_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    ID_PREFIX_FIELD_NUMBER: _ClassVar[int]
    OLDEST_FIRST_FIELD_NUMBER: _ClassVar[int]
    EXPLAIN_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    status: str
    workflow: str
    limit: int
    cursor: str
    version: str
    since_ms: int
    until_ms: int
    attention: bool
    attributes: _containers.ScalarMap[str, str]
    statuses: _containers.RepeatedScalarFieldContainer[str]
    schedule: str
    problem: str
    error_code: str
    parent: str
    id_prefix: str
    oldest_first: bool
    explain: bool
    partial: bool
    def __init__(self, status: _Optional[str] = ..., workflow: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ..., version: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., attention: _Optional[bool] = ..., attributes: _Optional[_Mapping[str, str]] = ..., statuses: _Optional[_Iterable[str]] = ..., schedule: _Optional[str] = ..., problem: _Optional[str] = ..., error_code: _Optional[str] = ..., parent: _Optional[str] = ..., id_prefix: _Optional[str] = ..., oldest_first: _Optional[bool] = ..., explain: _Optional[bool] = ..., partial: _Optional[bool] = ...) -> None: ...

class ListExecutionsResponse(_message.Message):
    __slots__ = ("executions", "next_cursor", "as_of_ms", "unavailable_shards", "warnings")
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    AS_OF_MS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    executions: _containers.RepeatedCompositeFieldContainer[ExecutionSummary]
    next_cursor: str
    as_of_ms: int
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, executions: _Optional[_Iterable[_Union[ExecutionSummary, _Mapping]]] = ..., next_cursor: _Optional[str] = ..., as_of_ms: _Optional[int] = ..., unavailable_shards: _Optional[_Iterable[int]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ExecutionSummary(_message.Message):
    __slots__ = ("execution_id", "run", "workflow", "version", "definition_hash", "status", "attention", "created_at_ms", "updated_at_ms", "finished_at_ms", "attributes", "error", "problems", "schedule_id", "parent")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_HASH_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ATTENTION_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    workflow: str
    version: str
    definition_hash: str
    status: str
    attention: int
    created_at_ms: int
    updated_at_ms: int
    finished_at_ms: int
    attributes: bytes
    error: Error
    problems: _containers.RepeatedCompositeFieldContainer[Problem]
    schedule_id: str
    parent: ExecutionParent
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., workflow: _Optional[str] = ..., version: _Optional[str] = ..., definition_hash: _Optional[str] = ..., status: _Optional[str] = ..., attention: _Optional[int] = ..., created_at_ms: _Optional[int] = ..., updated_at_ms: _Optional[int] = ..., finished_at_ms: _Optional[int] = ..., attributes: _Optional[bytes] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., problems: _Optional[_Iterable[_Union[Problem, _Mapping]]] = ..., schedule_id: _Optional[str] = ..., parent: _Optional[_Union[ExecutionParent, _Mapping]] = ...) -> None: ...

class ExecutionParent(_message.Message):
    __slots__ = ("execution_id", "created_at_ms", "run", "step", "attempt")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    created_at_ms: int
    run: int
    step: str
    attempt: int
    def __init__(self, execution_id: _Optional[str] = ..., created_at_ms: _Optional[int] = ..., run: _Optional[int] = ..., step: _Optional[str] = ..., attempt: _Optional[int] = ...) -> None: ...

class Error(_message.Message):
    __slots__ = ("code", "message")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class GetExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "run")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ...) -> None: ...

class ExecutionState(_message.Message):
    __slots__ = ("summary", "state", "trace_id")
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    summary: ExecutionSummary
    state: bytes
    trace_id: str
    def __init__(self, summary: _Optional[_Union[ExecutionSummary, _Mapping]] = ..., state: _Optional[bytes] = ..., trace_id: _Optional[str] = ...) -> None: ...

class GetHistoryRequest(_message.Message):
    __slots__ = ("execution_id", "run", "limit", "unit", "omit_payloads")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    OMIT_PAYLOADS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    limit: int
    unit: str
    omit_payloads: bool
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., limit: _Optional[int] = ..., unit: _Optional[str] = ..., omit_payloads: _Optional[bool] = ..., **kwargs) -> None: ...

class GetHistoryResponse(_message.Message):
    __slots__ = ("execution_id", "run", "events", "next", "annotations")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    ANNOTATIONS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    events: _containers.RepeatedScalarFieldContainer[bytes]
    next: int
    annotations: _containers.RepeatedCompositeFieldContainer[Annotation]
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., events: _Optional[_Iterable[bytes]] = ..., next: _Optional[int] = ..., annotations: _Optional[_Iterable[_Union[Annotation, _Mapping]]] = ...) -> None: ...

class WaitExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "timeout_ms", "follow")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    FOLLOW_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    timeout_ms: int
    follow: bool
    def __init__(self, execution_id: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., follow: _Optional[bool] = ...) -> None: ...

class CancelExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "reason", "force")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    reason: str
    force: bool
    def __init__(self, execution_id: _Optional[str] = ..., reason: _Optional[str] = ..., force: _Optional[bool] = ...) -> None: ...

class SignalExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "signal", "payload", "dedup_id", "start")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    DEDUP_ID_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    signal: str
    payload: bytes
    dedup_id: str
    start: SignalStart
    def __init__(self, execution_id: _Optional[str] = ..., signal: _Optional[str] = ..., payload: _Optional[bytes] = ..., dedup_id: _Optional[str] = ..., start: _Optional[_Union[SignalStart, _Mapping]] = ...) -> None: ...

class SignalStart(_message.Message):
    __slots__ = ("workflow", "version", "input", "fairness_key", "priority")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    version: str
    input: bytes
    fairness_key: str
    priority: int
    def __init__(self, workflow: _Optional[str] = ..., version: _Optional[str] = ..., input: _Optional[bytes] = ..., fairness_key: _Optional[str] = ..., priority: _Optional[int] = ...) -> None: ...

class SignalExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "run", "signal", "accepted", "seq", "created", "warning")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    signal: str
    accepted: bool
    seq: int
    created: bool
    warning: str
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., signal: _Optional[str] = ..., accepted: _Optional[bool] = ..., seq: _Optional[int] = ..., created: _Optional[bool] = ..., warning: _Optional[str] = ...) -> None: ...

class WaitReplyRequest(_message.Message):
    __slots__ = ("execution_id", "run", "seq", "dedup_id", "wait_ms")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    DEDUP_ID_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    seq: int
    dedup_id: str
    wait_ms: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., seq: _Optional[int] = ..., dedup_id: _Optional[str] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class WaitReplyResponse(_message.Message):
    __slots__ = ("status", "reply", "reason", "error_code", "run", "seq", "error_message", "hint")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REPLY_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    HINT_FIELD_NUMBER: _ClassVar[int]
    status: str
    reply: bytes
    reason: str
    error_code: str
    run: int
    seq: int
    error_message: str
    hint: str
    def __init__(self, status: _Optional[str] = ..., reply: _Optional[bytes] = ..., reason: _Optional[str] = ..., error_code: _Optional[str] = ..., run: _Optional[int] = ..., seq: _Optional[int] = ..., error_message: _Optional[str] = ..., hint: _Optional[str] = ...) -> None: ...

class QueryExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "query", "wait_ms", "changed_from")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    QUERY_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FROM_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    query: str
    wait_ms: int
    changed_from: str
    def __init__(self, execution_id: _Optional[str] = ..., query: _Optional[str] = ..., wait_ms: _Optional[int] = ..., changed_from: _Optional[str] = ...) -> None: ...

class QueryExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "query", "value", "omitted", "digest", "finished")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    QUERY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    OMITTED_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    FINISHED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    query: str
    value: bytes
    omitted: _containers.RepeatedScalarFieldContainer[str]
    digest: str
    finished: bool
    def __init__(self, execution_id: _Optional[str] = ..., query: _Optional[str] = ..., value: _Optional[bytes] = ..., omitted: _Optional[_Iterable[str]] = ..., digest: _Optional[str] = ..., finished: _Optional[bool] = ...) -> None: ...

class PauseExecutionRequest(_message.Message):
    __slots__ = ("execution_id",)
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    def __init__(self, execution_id: _Optional[str] = ...) -> None: ...

class ResumeExecutionRequest(_message.Message):
    __slots__ = ("execution_id",)
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    def __init__(self, execution_id: _Optional[str] = ...) -> None: ...

class RedriveExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "steps", "action", "output", "version", "drop_compensations", "has_steps", "input", "change_compensations", "end_attempt", "item_id")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DROP_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    HAS_STEPS_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CHANGE_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    END_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    ITEM_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    steps: _containers.RepeatedScalarFieldContainer[str]
    action: str
    output: bytes
    version: str
    drop_compensations: bool
    has_steps: bool
    input: bytes
    change_compensations: bool
    end_attempt: bool
    item_id: str
    def __init__(self, execution_id: _Optional[str] = ..., steps: _Optional[_Iterable[str]] = ..., action: _Optional[str] = ..., output: _Optional[bytes] = ..., version: _Optional[str] = ..., drop_compensations: _Optional[bool] = ..., has_steps: _Optional[bool] = ..., input: _Optional[bytes] = ..., change_compensations: _Optional[bool] = ..., end_attempt: _Optional[bool] = ..., item_id: _Optional[str] = ...) -> None: ...

class DeleteExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "with_children")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    WITH_CHILDREN_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    with_children: bool
    def __init__(self, execution_id: _Optional[str] = ..., with_children: _Optional[bool] = ...) -> None: ...

class DeleteExecutionResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ExecutionFilter(_message.Message):
    __slots__ = ("status", "workflow", "version", "since_ms", "until_ms", "attention", "attributes", "schedule", "problem", "error_code", "parent", "id_prefix", "without_attention")
    class AttributesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    STATUS_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    ATTENTION_FIELD_NUMBER: _ClassVar[int]
    ATTRIBUTES_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    PARENT_FIELD_NUMBER: _ClassVar[int]
    ID_PREFIX_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_ATTENTION_FIELD_NUMBER: _ClassVar[int]
    status: str
    workflow: str
    version: str
    since_ms: int
    until_ms: int
    attention: bool
    attributes: _containers.ScalarMap[str, str]
    schedule: str
    problem: str
    error_code: str
    parent: str
    id_prefix: str
    without_attention: bool
    def __init__(self, status: _Optional[str] = ..., workflow: _Optional[str] = ..., version: _Optional[str] = ..., since_ms: _Optional[int] = ..., until_ms: _Optional[int] = ..., attention: _Optional[bool] = ..., attributes: _Optional[_Mapping[str, str]] = ..., schedule: _Optional[str] = ..., problem: _Optional[str] = ..., error_code: _Optional[str] = ..., parent: _Optional[str] = ..., id_prefix: _Optional[str] = ..., without_attention: _Optional[bool] = ...) -> None: ...

class StartBatchRequest(_message.Message):
    __slots__ = ("filter", "action", "dry_run", "reason", "force", "steps", "redrive_action", "output", "signal", "payload", "execution_ids", "list_ids", "note", "version", "at", "drop_compensations", "update_queued_tasks", "has_execution_ids", "has_steps", "with_children", "from_step", "predict", "on_repeat", "for_ms")
    FILTER_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    REDRIVE_ACTION_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    LIST_IDS_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    DROP_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    UPDATE_QUEUED_TASKS_FIELD_NUMBER: _ClassVar[int]
    HAS_EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    HAS_STEPS_FIELD_NUMBER: _ClassVar[int]
    WITH_CHILDREN_FIELD_NUMBER: _ClassVar[int]
    FROM_STEP_FIELD_NUMBER: _ClassVar[int]
    PREDICT_FIELD_NUMBER: _ClassVar[int]
    ON_REPEAT_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    filter: ExecutionFilter
    action: str
    dry_run: bool
    reason: str
    force: bool
    steps: _containers.RepeatedScalarFieldContainer[str]
    redrive_action: str
    output: bytes
    signal: str
    payload: bytes
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    list_ids: bool
    note: str
    version: str
    at: str
    drop_compensations: bool
    update_queued_tasks: bool
    has_execution_ids: bool
    has_steps: bool
    with_children: bool
    from_step: str
    predict: bool
    on_repeat: str
    for_ms: int
    def __init__(self, filter: _Optional[_Union[ExecutionFilter, _Mapping]] = ..., action: _Optional[str] = ..., dry_run: _Optional[bool] = ..., reason: _Optional[str] = ..., force: _Optional[bool] = ..., steps: _Optional[_Iterable[str]] = ..., redrive_action: _Optional[str] = ..., output: _Optional[bytes] = ..., signal: _Optional[str] = ..., payload: _Optional[bytes] = ..., execution_ids: _Optional[_Iterable[str]] = ..., list_ids: _Optional[bool] = ..., note: _Optional[str] = ..., version: _Optional[str] = ..., at: _Optional[str] = ..., drop_compensations: _Optional[bool] = ..., update_queued_tasks: _Optional[bool] = ..., has_execution_ids: _Optional[bool] = ..., has_steps: _Optional[bool] = ..., with_children: _Optional[bool] = ..., from_step: _Optional[str] = ..., predict: _Optional[bool] = ..., on_repeat: _Optional[str] = ..., for_ms: _Optional[int] = ...) -> None: ...

class StartBatchResponse(_message.Message):
    __slots__ = ("batch_id", "total", "at_least", "execution_ids", "prediction", "warnings")
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    PREDICTION_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    batch_id: str
    total: int
    at_least: bool
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    prediction: BatchPrediction
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, batch_id: _Optional[str] = ..., total: _Optional[int] = ..., at_least: _Optional[bool] = ..., execution_ids: _Optional[_Iterable[str]] = ..., prediction: _Optional[_Union[BatchPrediction, _Mapping]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class BatchPrediction(_message.Message):
    __slots__ = ("tested", "refusals", "needs_consent")
    TESTED_FIELD_NUMBER: _ClassVar[int]
    REFUSALS_FIELD_NUMBER: _ClassVar[int]
    NEEDS_CONSENT_FIELD_NUMBER: _ClassVar[int]
    tested: int
    refusals: _containers.RepeatedCompositeFieldContainer[PredictedRefusal]
    needs_consent: _containers.RepeatedCompositeFieldContainer[PredictedConsent]
    def __init__(self, tested: _Optional[int] = ..., refusals: _Optional[_Iterable[_Union[PredictedRefusal, _Mapping]]] = ..., needs_consent: _Optional[_Iterable[_Union[PredictedConsent, _Mapping]]] = ...) -> None: ...

class PredictedRefusal(_message.Message):
    __slots__ = ("code", "message", "execution_ids", "alternative", "parent_ids")
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    ALTERNATIVE_FIELD_NUMBER: _ClassVar[int]
    PARENT_IDS_FIELD_NUMBER: _ClassVar[int]
    code: str
    message: str
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    alternative: str
    parent_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, code: _Optional[str] = ..., message: _Optional[str] = ..., execution_ids: _Optional[_Iterable[str]] = ..., alternative: _Optional[str] = ..., parent_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class PredictedConsent(_message.Message):
    __slots__ = ("message", "execution_ids")
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    message: str
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, message: _Optional[str] = ..., execution_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class GetBatchRequest(_message.Message):
    __slots__ = ("batch_id",)
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    batch_id: str
    def __init__(self, batch_id: _Optional[str] = ...) -> None: ...

class StopBatchRequest(_message.Message):
    __slots__ = ("batch_id",)
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    batch_id: str
    def __init__(self, batch_id: _Optional[str] = ...) -> None: ...

class Batch(_message.Message):
    __slots__ = ("batch_id", "action", "status", "stopped", "total", "at_least", "done", "failed", "errors", "created_at_ms", "finished_at_ms", "note", "version", "warnings", "warned", "skipped", "needed_consent")
    BATCH_ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    STOPPED_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    DONE_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    ERRORS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    NOTE_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    WARNED_FIELD_NUMBER: _ClassVar[int]
    SKIPPED_FIELD_NUMBER: _ClassVar[int]
    NEEDED_CONSENT_FIELD_NUMBER: _ClassVar[int]
    batch_id: str
    action: str
    status: str
    stopped: bool
    total: int
    at_least: bool
    done: int
    failed: int
    errors: _containers.RepeatedCompositeFieldContainer[BatchFault]
    created_at_ms: int
    finished_at_ms: int
    note: str
    version: str
    warnings: _containers.RepeatedScalarFieldContainer[str]
    warned: int
    skipped: int
    needed_consent: int
    def __init__(self, batch_id: _Optional[str] = ..., action: _Optional[str] = ..., status: _Optional[str] = ..., stopped: _Optional[bool] = ..., total: _Optional[int] = ..., at_least: _Optional[bool] = ..., done: _Optional[int] = ..., failed: _Optional[int] = ..., errors: _Optional[_Iterable[_Union[BatchFault, _Mapping]]] = ..., created_at_ms: _Optional[int] = ..., finished_at_ms: _Optional[int] = ..., note: _Optional[str] = ..., version: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ..., warned: _Optional[int] = ..., skipped: _Optional[int] = ..., needed_consent: _Optional[int] = ...) -> None: ...

class BatchFault(_message.Message):
    __slots__ = ("execution_id", "code", "message")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    CODE_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    code: str
    message: str
    def __init__(self, execution_id: _Optional[str] = ..., code: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class GetClusterRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Cluster(_message.Message):
    __slots__ = ("cluster", "nodes", "format", "paused")
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    cluster: str
    nodes: _containers.RepeatedCompositeFieldContainer[ClusterNode]
    format: int
    paused: bool
    def __init__(self, cluster: _Optional[str] = ..., nodes: _Optional[_Iterable[_Union[ClusterNode, _Mapping]]] = ..., format: _Optional[int] = ..., paused: _Optional[bool] = ...) -> None: ...

class ClusterNode(_message.Message):
    __slots__ = ("id", "name", "address", "is_this", "leads", "joined_at_ms", "leaving", "condition", "version", "format", "answers")
    ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    IS_THIS_FIELD_NUMBER: _ClassVar[int]
    LEADS_FIELD_NUMBER: _ClassVar[int]
    JOINED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    LEAVING_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    ANSWERS_FIELD_NUMBER: _ClassVar[int]
    id: int
    name: str
    address: str
    is_this: bool
    leads: int
    joined_at_ms: int
    leaving: bool
    condition: NodeCondition
    version: str
    format: int
    answers: bool
    def __init__(self, id: _Optional[int] = ..., name: _Optional[str] = ..., address: _Optional[str] = ..., is_this: _Optional[bool] = ..., leads: _Optional[int] = ..., joined_at_ms: _Optional[int] = ..., leaving: _Optional[bool] = ..., condition: _Optional[_Union[NodeCondition, _Mapping]] = ..., version: _Optional[str] = ..., format: _Optional[int] = ..., answers: _Optional[bool] = ...) -> None: ...

class NodeCondition(_message.Message):
    __slots__ = ("disk", "disk_used_ratio", "clock_ahead_ms", "clock_off")
    DISK_FIELD_NUMBER: _ClassVar[int]
    DISK_USED_RATIO_FIELD_NUMBER: _ClassVar[int]
    CLOCK_AHEAD_MS_FIELD_NUMBER: _ClassVar[int]
    CLOCK_OFF_FIELD_NUMBER: _ClassVar[int]
    disk: str
    disk_used_ratio: float
    clock_ahead_ms: int
    clock_off: bool
    def __init__(self, disk: _Optional[str] = ..., disk_used_ratio: _Optional[float] = ..., clock_ahead_ms: _Optional[int] = ..., clock_off: _Optional[bool] = ...) -> None: ...

class GetClusterPlanRequest(_message.Message):
    __slots__ = ("without", "lost")
    WITHOUT_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    without: int
    lost: bool
    def __init__(self, without: _Optional[int] = ..., lost: _Optional[bool] = ...) -> None: ...

class ClusterPlan(_message.Message):
    __slots__ = ("without", "refused", "moves", "held")
    WITHOUT_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    MOVES_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    without: int
    refused: str
    moves: _containers.RepeatedCompositeFieldContainer[PlannedMove]
    held: _containers.RepeatedCompositeFieldContainer[HeldLeadership]
    def __init__(self, without: _Optional[int] = ..., refused: _Optional[str] = ..., moves: _Optional[_Iterable[_Union[PlannedMove, _Mapping]]] = ..., held: _Optional[_Iterable[_Union[HeldLeadership, _Mapping]]] = ...) -> None: ...

class PlannedMove(_message.Message):
    __slots__ = ("shard", "kind", "nodes", "entries_missing", "percent", "waits_for")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_MISSING_FIELD_NUMBER: _ClassVar[int]
    PERCENT_FIELD_NUMBER: _ClassVar[int]
    WAITS_FOR_FIELD_NUMBER: _ClassVar[int]
    shard: int
    kind: str
    nodes: _containers.RepeatedScalarFieldContainer[int]
    entries_missing: int
    percent: int
    waits_for: str
    def __init__(self, shard: _Optional[int] = ..., kind: _Optional[str] = ..., nodes: _Optional[_Iterable[int]] = ..., entries_missing: _Optional[int] = ..., percent: _Optional[int] = ..., waits_for: _Optional[str] = ...) -> None: ...

class HeldLeadership(_message.Message):
    __slots__ = ("shard", "node", "remaining_ms")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    REMAINING_MS_FIELD_NUMBER: _ClassVar[int]
    shard: int
    node: int
    remaining_ms: int
    def __init__(self, shard: _Optional[int] = ..., node: _Optional[int] = ..., remaining_ms: _Optional[int] = ...) -> None: ...

class GetClusterPlacementRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class SetClusterReplicasRequest(_message.Message):
    __slots__ = ("replicas", "allow_fewer")
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    ALLOW_FEWER_FIELD_NUMBER: _ClassVar[int]
    replicas: int
    allow_fewer: bool
    def __init__(self, replicas: _Optional[int] = ..., allow_fewer: _Optional[bool] = ...) -> None: ...

class ClusterPlacement(_message.Message):
    __slots__ = ("replicas", "nodes", "shards", "warnings", "settled")
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    SETTLED_FIELD_NUMBER: _ClassVar[int]
    replicas: int
    nodes: _containers.RepeatedCompositeFieldContainer[NodePlacement]
    shards: _containers.RepeatedCompositeFieldContainer[ShardReplicas]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    settled: bool
    def __init__(self, replicas: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[NodePlacement, _Mapping]]] = ..., shards: _Optional[_Iterable[_Union[ShardReplicas, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ..., settled: _Optional[bool] = ...) -> None: ...

class NodePlacement(_message.Message):
    __slots__ = ("node", "name", "zone", "replicas", "leaders", "state")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    LEADERS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    node: int
    name: str
    zone: str
    replicas: int
    leaders: int
    state: str
    def __init__(self, node: _Optional[int] = ..., name: _Optional[str] = ..., zone: _Optional[str] = ..., replicas: _Optional[int] = ..., leaders: _Optional[int] = ..., state: _Optional[str] = ...) -> None: ...

class ShardReplicas(_message.Message):
    __slots__ = ("shard", "leader", "replicas")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    LEADER_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    shard: int
    leader: int
    replicas: _containers.RepeatedCompositeFieldContainer[ShardReplica]
    def __init__(self, shard: _Optional[int] = ..., leader: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ShardReplica, _Mapping]]] = ...) -> None: ...

class ShardReplica(_message.Message):
    __slots__ = ("node", "generation", "state")
    NODE_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    node: int
    generation: int
    state: str
    def __init__(self, node: _Optional[int] = ..., generation: _Optional[int] = ..., state: _Optional[str] = ...) -> None: ...

class TransferLeadershipRequest(_message.Message):
    __slots__ = ("shard", "to", "hold_ms")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    HOLD_MS_FIELD_NUMBER: _ClassVar[int]
    shard: int
    to: int
    hold_ms: int
    def __init__(self, shard: _Optional[int] = ..., to: _Optional[int] = ..., hold_ms: _Optional[int] = ...) -> None: ...

class TransferLeadershipResponse(_message.Message):
    __slots__ = ("shard", "to", "hold_ms")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    HOLD_MS_FIELD_NUMBER: _ClassVar[int]
    shard: int
    to: int
    hold_ms: int
    def __init__(self, shard: _Optional[int] = ..., to: _Optional[int] = ..., hold_ms: _Optional[int] = ..., **kwargs) -> None: ...

class RaiseClusterRequest(_message.Message):
    __slots__ = ("dry_run",)
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    dry_run: bool
    def __init__(self, dry_run: _Optional[bool] = ...) -> None: ...

class RaiseClusterResponse(_message.Message):
    __slots__ = ("to", "raised")
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    RAISED_FIELD_NUMBER: _ClassVar[int]
    to: int
    raised: bool
    def __init__(self, to: _Optional[int] = ..., raised: _Optional[bool] = ..., **kwargs) -> None: ...

class LeaveClusterRequest(_message.Message):
    __slots__ = ("node_id", "lost")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    lost: bool
    def __init__(self, node_id: _Optional[int] = ..., lost: _Optional[bool] = ...) -> None: ...

class DrainNodeRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DrainNodeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class CheckClusterRequest(_message.Message):
    __slots__ = ("shard",)
    SHARD_FIELD_NUMBER: _ClassVar[int]
    shard: int
    def __init__(self, shard: _Optional[int] = ...) -> None: ...

class CheckReport(_message.Message):
    __slots__ = ("findings_total", "shards")
    FINDINGS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    SHARDS_FIELD_NUMBER: _ClassVar[int]
    findings_total: int
    shards: _containers.RepeatedCompositeFieldContainer[ShardCheck]
    def __init__(self, findings_total: _Optional[int] = ..., shards: _Optional[_Iterable[_Union[ShardCheck, _Mapping]]] = ...) -> None: ...

class ShardCheck(_message.Message):
    __slots__ = ("shard", "node", "index", "executions", "runs", "events", "rows", "findings", "findings_total", "replicas")
    SHARD_FIELD_NUMBER: _ClassVar[int]
    NODE_FIELD_NUMBER: _ClassVar[int]
    INDEX_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    RUNS_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    ROWS_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_FIELD_NUMBER: _ClassVar[int]
    FINDINGS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    shard: int
    node: int
    index: int
    executions: int
    runs: int
    events: int
    rows: int
    findings: _containers.RepeatedCompositeFieldContainer[Finding]
    findings_total: int
    replicas: _containers.RepeatedCompositeFieldContainer[ReplicaCheck]
    def __init__(self, shard: _Optional[int] = ..., node: _Optional[int] = ..., index: _Optional[int] = ..., executions: _Optional[int] = ..., runs: _Optional[int] = ..., events: _Optional[int] = ..., rows: _Optional[int] = ..., findings: _Optional[_Iterable[_Union[Finding, _Mapping]]] = ..., findings_total: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaCheck, _Mapping]]] = ...) -> None: ...

class Finding(_message.Message):
    __slots__ = ("rule", "execution_id", "run", "place", "found", "expected", "advice")
    RULE_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    PLACE_FIELD_NUMBER: _ClassVar[int]
    FOUND_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FIELD_NUMBER: _ClassVar[int]
    ADVICE_FIELD_NUMBER: _ClassVar[int]
    rule: str
    execution_id: str
    run: int
    place: str
    found: str
    expected: str
    advice: str
    def __init__(self, rule: _Optional[str] = ..., execution_id: _Optional[str] = ..., run: _Optional[int] = ..., place: _Optional[str] = ..., found: _Optional[str] = ..., expected: _Optional[str] = ..., advice: _Optional[str] = ...) -> None: ...

class ReplicaCheck(_message.Message):
    __slots__ = ("node", "name", "hash", "not_compared")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    HASH_FIELD_NUMBER: _ClassVar[int]
    NOT_COMPARED_FIELD_NUMBER: _ClassVar[int]
    node: int
    name: str
    hash: str
    not_compared: str
    def __init__(self, node: _Optional[int] = ..., name: _Optional[str] = ..., hash: _Optional[str] = ..., not_compared: _Optional[str] = ...) -> None: ...

class StartErasureRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetErasureRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Erasure(_message.Message):
    __slots__ = ("running", "requested_at_ms", "erased_before_ms", "nodes")
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    REQUESTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    ERASED_BEFORE_MS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    running: bool
    requested_at_ms: int
    erased_before_ms: int
    nodes: _containers.RepeatedCompositeFieldContainer[NodeErasure]
    def __init__(self, running: _Optional[bool] = ..., requested_at_ms: _Optional[int] = ..., erased_before_ms: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[NodeErasure, _Mapping]]] = ...) -> None: ...

class NodeErasure(_message.Message):
    __slots__ = ("node", "name", "running", "erased_before_ms", "error")
    NODE_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    ERASED_BEFORE_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    node: int
    name: str
    running: bool
    erased_before_ms: int
    error: str
    def __init__(self, node: _Optional[int] = ..., name: _Optional[str] = ..., running: _Optional[bool] = ..., erased_before_ms: _Optional[int] = ..., error: _Optional[str] = ...) -> None: ...

class GetUsageRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Usage(_message.Message):
    __slots__ = ("workflows", "at_least", "node_log_bytes", "node_state_bytes")
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    NODE_LOG_BYTES_FIELD_NUMBER: _ClassVar[int]
    NODE_STATE_BYTES_FIELD_NUMBER: _ClassVar[int]
    workflows: _containers.RepeatedCompositeFieldContainer[WorkflowUsage]
    at_least: bool
    node_log_bytes: int
    node_state_bytes: int
    def __init__(self, workflows: _Optional[_Iterable[_Union[WorkflowUsage, _Mapping]]] = ..., at_least: _Optional[bool] = ..., node_log_bytes: _Optional[int] = ..., node_state_bytes: _Optional[int] = ...) -> None: ...

class WorkflowUsage(_message.Message):
    __slots__ = ("workflow", "executions", "open", "queued_tasks", "stored_bytes", "estimated")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    QUEUED_TASKS_FIELD_NUMBER: _ClassVar[int]
    STORED_BYTES_FIELD_NUMBER: _ClassVar[int]
    ESTIMATED_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    executions: int
    open: int
    queued_tasks: int
    stored_bytes: int
    estimated: bool
    def __init__(self, workflow: _Optional[str] = ..., executions: _Optional[int] = ..., open: _Optional[int] = ..., queued_tasks: _Optional[int] = ..., stored_bytes: _Optional[int] = ..., estimated: _Optional[bool] = ...) -> None: ...

class CountExecutionsRequest(_message.Message):
    __slots__ = ("filter", "statuses", "group_by", "partial")
    FILTER_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    GROUP_BY_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    filter: ExecutionFilter
    statuses: _containers.RepeatedScalarFieldContainer[str]
    group_by: _containers.RepeatedScalarFieldContainer[str]
    partial: bool
    def __init__(self, filter: _Optional[_Union[ExecutionFilter, _Mapping]] = ..., statuses: _Optional[_Iterable[str]] = ..., group_by: _Optional[_Iterable[str]] = ..., partial: _Optional[bool] = ...) -> None: ...

class CountExecutionsResponse(_message.Message):
    __slots__ = ("count", "at_least", "groups", "unavailable_shards", "warnings")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    count: int
    at_least: bool
    groups: _containers.RepeatedCompositeFieldContainer[ExecutionCount]
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, count: _Optional[int] = ..., at_least: _Optional[bool] = ..., groups: _Optional[_Iterable[_Union[ExecutionCount, _Mapping]]] = ..., unavailable_shards: _Optional[_Iterable[int]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ListUnitsRequest(_message.Message):
    __slots__ = ("execution_id", "run", "prefix", "cursor")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    prefix: str
    cursor: str
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., prefix: _Optional[str] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListUnitsResponse(_message.Message):
    __slots__ = ("units", "next_cursor")
    UNITS_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    units: bytes
    next_cursor: str
    def __init__(self, units: _Optional[bytes] = ..., next_cursor: _Optional[str] = ...) -> None: ...

class ListRunsRequest(_message.Message):
    __slots__ = ("execution_id", "limit")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    limit: int
    def __init__(self, execution_id: _Optional[str] = ..., limit: _Optional[int] = ..., **kwargs) -> None: ...

class ListRunsResponse(_message.Message):
    __slots__ = ("runs", "next")
    RUNS_FIELD_NUMBER: _ClassVar[int]
    NEXT_FIELD_NUMBER: _ClassVar[int]
    runs: _containers.RepeatedCompositeFieldContainer[RunSummary]
    next: int
    def __init__(self, runs: _Optional[_Iterable[_Union[RunSummary, _Mapping]]] = ..., next: _Optional[int] = ...) -> None: ...

class RunSummary(_message.Message):
    __slots__ = ("run", "status", "created_at_ms", "finished_at_ms")
    RUN_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    run: int
    status: str
    created_at_ms: int
    finished_at_ms: int
    def __init__(self, run: _Optional[int] = ..., status: _Optional[str] = ..., created_at_ms: _Optional[int] = ..., finished_at_ms: _Optional[int] = ...) -> None: ...

class ListWorkersRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListWorkersResponse(_message.Message):
    __slots__ = ("workers",)
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    workers: _containers.RepeatedCompositeFieldContainer[WorkerSummary]
    def __init__(self, workers: _Optional[_Iterable[_Union[WorkerSummary, _Mapping]]] = ...) -> None: ...

class WorkerSummary(_message.Message):
    __slots__ = ("worker_id", "runtime", "sdk", "contracts", "online", "sessions", "in_flight", "last_seen_ms", "recent_results", "recent_failures", "drained", "slots")
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    RUNTIME_FIELD_NUMBER: _ClassVar[int]
    SDK_FIELD_NUMBER: _ClassVar[int]
    CONTRACTS_FIELD_NUMBER: _ClassVar[int]
    ONLINE_FIELD_NUMBER: _ClassVar[int]
    SESSIONS_FIELD_NUMBER: _ClassVar[int]
    IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    LAST_SEEN_MS_FIELD_NUMBER: _ClassVar[int]
    RECENT_RESULTS_FIELD_NUMBER: _ClassVar[int]
    RECENT_FAILURES_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    worker_id: str
    runtime: str
    sdk: str
    contracts: _containers.RepeatedCompositeFieldContainer[WorkerContract]
    online: bool
    sessions: int
    in_flight: int
    last_seen_ms: int
    recent_results: int
    recent_failures: int
    drained: bool
    slots: int
    def __init__(self, worker_id: _Optional[str] = ..., runtime: _Optional[str] = ..., sdk: _Optional[str] = ..., contracts: _Optional[_Iterable[_Union[WorkerContract, _Mapping]]] = ..., online: _Optional[bool] = ..., sessions: _Optional[int] = ..., in_flight: _Optional[int] = ..., last_seen_ms: _Optional[int] = ..., recent_results: _Optional[int] = ..., recent_failures: _Optional[int] = ..., drained: _Optional[bool] = ..., slots: _Optional[int] = ...) -> None: ...

class DrainWorkerRequest(_message.Message):
    __slots__ = ("worker_id", "undo")
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    UNDO_FIELD_NUMBER: _ClassVar[int]
    worker_id: str
    undo: bool
    def __init__(self, worker_id: _Optional[str] = ..., undo: _Optional[bool] = ...) -> None: ...

class DrainWorkerResponse(_message.Message):
    __slots__ = ("worker_id", "drained", "in_flight", "warnings")
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    DRAINED_FIELD_NUMBER: _ClassVar[int]
    IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    worker_id: str
    drained: bool
    in_flight: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, worker_id: _Optional[str] = ..., drained: _Optional[bool] = ..., in_flight: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class WorkerContract(_message.Message):
    __slots__ = ("task_name", "contract_version")
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_VERSION_FIELD_NUMBER: _ClassVar[int]
    task_name: str
    contract_version: str
    def __init__(self, task_name: _Optional[str] = ..., contract_version: _Optional[str] = ...) -> None: ...

class ListQueuesRequest(_message.Message):
    __slots__ = ("partial",)
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    partial: bool
    def __init__(self, partial: _Optional[bool] = ...) -> None: ...

class ListQueuesResponse(_message.Message):
    __slots__ = ("queues", "unreachable_nodes", "unavailable_shards")
    QUEUES_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_NODES_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    queues: _containers.RepeatedCompositeFieldContainer[QueueSummary]
    unreachable_nodes: _containers.RepeatedScalarFieldContainer[int]
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, queues: _Optional[_Iterable[_Union[QueueSummary, _Mapping]]] = ..., unreachable_nodes: _Optional[_Iterable[int]] = ..., unavailable_shards: _Optional[_Iterable[int]] = ...) -> None: ...

class QueueSummary(_message.Message):
    __slots__ = ("task_name", "contract_version", "language", "backlog", "at_least", "oldest_age_ms", "workers", "free_slots", "running", "oldest_running_ms", "limited", "oldest_limited_ms")
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_VERSION_FIELD_NUMBER: _ClassVar[int]
    LANGUAGE_FIELD_NUMBER: _ClassVar[int]
    BACKLOG_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    OLDEST_AGE_MS_FIELD_NUMBER: _ClassVar[int]
    WORKERS_FIELD_NUMBER: _ClassVar[int]
    FREE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    OLDEST_RUNNING_MS_FIELD_NUMBER: _ClassVar[int]
    LIMITED_FIELD_NUMBER: _ClassVar[int]
    OLDEST_LIMITED_MS_FIELD_NUMBER: _ClassVar[int]
    task_name: str
    contract_version: str
    language: str
    backlog: int
    at_least: bool
    oldest_age_ms: int
    workers: int
    free_slots: int
    running: int
    oldest_running_ms: int
    limited: int
    oldest_limited_ms: int
    def __init__(self, task_name: _Optional[str] = ..., contract_version: _Optional[str] = ..., language: _Optional[str] = ..., backlog: _Optional[int] = ..., at_least: _Optional[bool] = ..., oldest_age_ms: _Optional[int] = ..., workers: _Optional[int] = ..., free_slots: _Optional[int] = ..., running: _Optional[int] = ..., oldest_running_ms: _Optional[int] = ..., limited: _Optional[int] = ..., oldest_limited_ms: _Optional[int] = ...) -> None: ...

class InitClusterRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class InitClusterResponse(_message.Message):
    __slots__ = ("cluster", "node_id", "silent_seeds")
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    SILENT_SEEDS_FIELD_NUMBER: _ClassVar[int]
    cluster: str
    node_id: int
    silent_seeds: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, cluster: _Optional[str] = ..., node_id: _Optional[int] = ..., silent_seeds: _Optional[_Iterable[str]] = ...) -> None: ...

class JoinClusterRequest(_message.Message):
    __slots__ = ("seeds",)
    SEEDS_FIELD_NUMBER: _ClassVar[int]
    seeds: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, seeds: _Optional[_Iterable[str]] = ...) -> None: ...

class JoinClusterResponse(_message.Message):
    __slots__ = ("seeds",)
    SEEDS_FIELD_NUMBER: _ClassVar[int]
    seeds: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, seeds: _Optional[_Iterable[str]] = ...) -> None: ...

class SetLogLevelRequest(_message.Message):
    __slots__ = ("level",)
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    level: str
    def __init__(self, level: _Optional[str] = ...) -> None: ...

class SetLogLevelResponse(_message.Message):
    __slots__ = ("level",)
    LEVEL_FIELD_NUMBER: _ClassVar[int]
    level: str
    def __init__(self, level: _Optional[str] = ...) -> None: ...

class GetMetricsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class GetMetricsResponse(_message.Message):
    __slots__ = ("text",)
    TEXT_FIELD_NUMBER: _ClassVar[int]
    text: str
    def __init__(self, text: _Optional[str] = ...) -> None: ...

class CreateBackupRequest(_message.Message):
    __slots__ = ("target",)
    TARGET_FIELD_NUMBER: _ClassVar[int]
    target: str
    def __init__(self, target: _Optional[str] = ...) -> None: ...

class Backup(_message.Message):
    __slots__ = ("id", "cluster", "status", "restore_from_ms", "restore_until_ms", "restore_points", "groups", "groups_done", "bytes", "version", "error")
    ID_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    RESTORE_FROM_MS_FIELD_NUMBER: _ClassVar[int]
    RESTORE_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    RESTORE_POINTS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_DONE_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    id: str
    cluster: str
    status: str
    restore_from_ms: int
    restore_until_ms: int
    restore_points: int
    groups: int
    groups_done: int
    bytes: int
    version: str
    error: str
    def __init__(self, id: _Optional[str] = ..., cluster: _Optional[str] = ..., status: _Optional[str] = ..., restore_from_ms: _Optional[int] = ..., restore_until_ms: _Optional[int] = ..., restore_points: _Optional[int] = ..., groups: _Optional[int] = ..., groups_done: _Optional[int] = ..., bytes: _Optional[int] = ..., version: _Optional[str] = ..., error: _Optional[str] = ...) -> None: ...

class ListBackupsRequest(_message.Message):
    __slots__ = ("target",)
    TARGET_FIELD_NUMBER: _ClassVar[int]
    target: str
    def __init__(self, target: _Optional[str] = ...) -> None: ...

class ListBackupsResponse(_message.Message):
    __slots__ = ("backups", "cluster", "error")
    BACKUPS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    backups: _containers.RepeatedCompositeFieldContainer[Backup]
    cluster: str
    error: str
    def __init__(self, backups: _Optional[_Iterable[_Union[Backup, _Mapping]]] = ..., cluster: _Optional[str] = ..., error: _Optional[str] = ...) -> None: ...

class GetBackupRequest(_message.Message):
    __slots__ = ("backup_id", "target")
    BACKUP_ID_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    backup_id: str
    target: str
    def __init__(self, backup_id: _Optional[str] = ..., target: _Optional[str] = ...) -> None: ...

class VerifyBackupRequest(_message.Message):
    __slots__ = ("backup_id", "target")
    BACKUP_ID_FIELD_NUMBER: _ClassVar[int]
    TARGET_FIELD_NUMBER: _ClassVar[int]
    backup_id: str
    target: str
    def __init__(self, backup_id: _Optional[str] = ..., target: _Optional[str] = ...) -> None: ...

class VerifyBackupResponse(_message.Message):
    __slots__ = ("id", "files", "bytes", "restore_until_ms", "problems", "problems_total")
    ID_FIELD_NUMBER: _ClassVar[int]
    FILES_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    RESTORE_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_TOTAL_FIELD_NUMBER: _ClassVar[int]
    id: str
    files: int
    bytes: int
    restore_until_ms: int
    problems: _containers.RepeatedScalarFieldContainer[str]
    problems_total: int
    def __init__(self, id: _Optional[str] = ..., files: _Optional[int] = ..., bytes: _Optional[int] = ..., restore_until_ms: _Optional[int] = ..., problems: _Optional[_Iterable[str]] = ..., problems_total: _Optional[int] = ...) -> None: ...

class PruneBackupsRequest(_message.Message):
    __slots__ = ("target", "retention_ms", "dry_run")
    TARGET_FIELD_NUMBER: _ClassVar[int]
    RETENTION_MS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    target: str
    retention_ms: int
    dry_run: bool
    def __init__(self, target: _Optional[str] = ..., retention_ms: _Optional[int] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class PruneBackupsResponse(_message.Message):
    __slots__ = ("deleted",)
    DELETED_FIELD_NUMBER: _ClassVar[int]
    deleted: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, deleted: _Optional[_Iterable[str]] = ...) -> None: ...

class RestoreClusterRequest(_message.Message):
    __slots__ = ("target", "backup_id", "at", "cluster")
    TARGET_FIELD_NUMBER: _ClassVar[int]
    BACKUP_ID_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_FIELD_NUMBER: _ClassVar[int]
    target: str
    backup_id: str
    at: str
    cluster: str
    def __init__(self, target: _Optional[str] = ..., backup_id: _Optional[str] = ..., at: _Optional[str] = ..., cluster: _Optional[str] = ...) -> None: ...

class GetRestoreRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Restore(_message.Message):
    __slots__ = ("status", "backup_id", "source_cluster", "time_ms", "groups", "groups_done", "bytes", "error", "resumed_at_ms", "resume")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    BACKUP_ID_FIELD_NUMBER: _ClassVar[int]
    SOURCE_CLUSTER_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    GROUPS_DONE_FIELD_NUMBER: _ClassVar[int]
    BYTES_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    RESUMED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    RESUME_FIELD_NUMBER: _ClassVar[int]
    status: str
    backup_id: str
    source_cluster: str
    time_ms: int
    groups: int
    groups_done: int
    bytes: int
    error: str
    resumed_at_ms: int
    resume: ResumeClusterResponse
    def __init__(self, status: _Optional[str] = ..., backup_id: _Optional[str] = ..., source_cluster: _Optional[str] = ..., time_ms: _Optional[int] = ..., groups: _Optional[int] = ..., groups_done: _Optional[int] = ..., bytes: _Optional[int] = ..., error: _Optional[str] = ..., resumed_at_ms: _Optional[int] = ..., resume: _Optional[_Union[ResumeClusterResponse, _Mapping]] = ...) -> None: ...

class ResumeClusterRequest(_message.Message):
    __slots__ = ("dry_run", "extend_timeouts")
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    EXTEND_TIMEOUTS_FIELD_NUMBER: _ClassVar[int]
    dry_run: bool
    extend_timeouts: bool
    def __init__(self, dry_run: _Optional[bool] = ..., extend_timeouts: _Optional[bool] = ...) -> None: ...

class ResumeClusterResponse(_message.Message):
    __slots__ = ("was_paused", "overdue_timers", "overdue_timeouts", "tasks_in_flight", "overdue_schedules", "timeouts_extended_by_ms")
    WAS_PAUSED_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_TIMERS_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_TIMEOUTS_FIELD_NUMBER: _ClassVar[int]
    TASKS_IN_FLIGHT_FIELD_NUMBER: _ClassVar[int]
    OVERDUE_SCHEDULES_FIELD_NUMBER: _ClassVar[int]
    TIMEOUTS_EXTENDED_BY_MS_FIELD_NUMBER: _ClassVar[int]
    was_paused: bool
    overdue_timers: PendingWork
    overdue_timeouts: PendingWork
    tasks_in_flight: PendingWork
    overdue_schedules: PendingWork
    timeouts_extended_by_ms: int
    def __init__(self, was_paused: _Optional[bool] = ..., overdue_timers: _Optional[_Union[PendingWork, _Mapping]] = ..., overdue_timeouts: _Optional[_Union[PendingWork, _Mapping]] = ..., tasks_in_flight: _Optional[_Union[PendingWork, _Mapping]] = ..., overdue_schedules: _Optional[_Union[PendingWork, _Mapping]] = ..., timeouts_extended_by_ms: _Optional[int] = ...) -> None: ...

class PendingWork(_message.Message):
    __slots__ = ("count", "examples")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    count: int
    examples: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, count: _Optional[int] = ..., examples: _Optional[_Iterable[str]] = ...) -> None: ...

class CreateScheduleRequest(_message.Message):
    __slots__ = ("schedule_id", "workflow", "version", "input", "cron", "timezone", "interval", "overlap", "catch_up_window", "jitter", "paused", "fairness_key", "priority", "replace")
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CRON_FIELD_NUMBER: _ClassVar[int]
    TIMEZONE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    OVERLAP_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_WINDOW_FIELD_NUMBER: _ClassVar[int]
    JITTER_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    REPLACE_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    workflow: str
    version: str
    input: bytes
    cron: str
    timezone: str
    interval: str
    overlap: str
    catch_up_window: str
    jitter: str
    paused: bool
    fairness_key: str
    priority: int
    replace: bool
    def __init__(self, schedule_id: _Optional[str] = ..., workflow: _Optional[str] = ..., version: _Optional[str] = ..., input: _Optional[bytes] = ..., cron: _Optional[str] = ..., timezone: _Optional[str] = ..., interval: _Optional[str] = ..., overlap: _Optional[str] = ..., catch_up_window: _Optional[str] = ..., jitter: _Optional[str] = ..., paused: _Optional[bool] = ..., fairness_key: _Optional[str] = ..., priority: _Optional[int] = ..., replace: _Optional[bool] = ...) -> None: ...

class Schedule(_message.Message):
    __slots__ = ("schedule_id", "workflow", "version", "input", "cron", "timezone", "interval", "overlap", "catch_up_window", "jitter", "paused", "fairness_key", "priority", "revision", "created_at_ms", "updated_at_ms", "next_at_ms", "running", "buffered_at_ms", "backlog", "recent", "warnings", "change")
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CRON_FIELD_NUMBER: _ClassVar[int]
    TIMEZONE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    OVERLAP_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_WINDOW_FIELD_NUMBER: _ClassVar[int]
    JITTER_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    NEXT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    BUFFERED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    BACKLOG_FIELD_NUMBER: _ClassVar[int]
    RECENT_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    workflow: str
    version: str
    input: bytes
    cron: str
    timezone: str
    interval: str
    overlap: str
    catch_up_window: str
    jitter: str
    paused: bool
    fairness_key: str
    priority: int
    revision: int
    created_at_ms: int
    updated_at_ms: int
    next_at_ms: _containers.RepeatedScalarFieldContainer[int]
    running: _containers.RepeatedScalarFieldContainer[str]
    buffered_at_ms: int
    backlog: _containers.RepeatedCompositeFieldContainer[ScheduleBacklog]
    recent: _containers.RepeatedCompositeFieldContainer[ScheduleOccurrence]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    change: str
    def __init__(self, schedule_id: _Optional[str] = ..., workflow: _Optional[str] = ..., version: _Optional[str] = ..., input: _Optional[bytes] = ..., cron: _Optional[str] = ..., timezone: _Optional[str] = ..., interval: _Optional[str] = ..., overlap: _Optional[str] = ..., catch_up_window: _Optional[str] = ..., jitter: _Optional[str] = ..., paused: _Optional[bool] = ..., fairness_key: _Optional[str] = ..., priority: _Optional[int] = ..., revision: _Optional[int] = ..., created_at_ms: _Optional[int] = ..., updated_at_ms: _Optional[int] = ..., next_at_ms: _Optional[_Iterable[int]] = ..., running: _Optional[_Iterable[str]] = ..., buffered_at_ms: _Optional[int] = ..., backlog: _Optional[_Iterable[_Union[ScheduleBacklog, _Mapping]]] = ..., recent: _Optional[_Iterable[_Union[ScheduleOccurrence, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ..., change: _Optional[str] = ...) -> None: ...

class ScheduleBacklog(_message.Message):
    __slots__ = ("cause", "from_ms", "to_ms")
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    FROM_MS_FIELD_NUMBER: _ClassVar[int]
    TO_MS_FIELD_NUMBER: _ClassVar[int]
    cause: str
    from_ms: int
    to_ms: int
    def __init__(self, cause: _Optional[str] = ..., from_ms: _Optional[int] = ..., to_ms: _Optional[int] = ...) -> None: ...

class ScheduleOccurrence(_message.Message):
    __slots__ = ("scheduled_at_ms", "through_ms", "handled_at_ms", "cause", "outcome", "execution_id", "reason", "message")
    SCHEDULED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    THROUGH_MS_FIELD_NUMBER: _ClassVar[int]
    HANDLED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    scheduled_at_ms: int
    through_ms: int
    handled_at_ms: int
    cause: str
    outcome: str
    execution_id: str
    reason: str
    message: str
    def __init__(self, scheduled_at_ms: _Optional[int] = ..., through_ms: _Optional[int] = ..., handled_at_ms: _Optional[int] = ..., cause: _Optional[str] = ..., outcome: _Optional[str] = ..., execution_id: _Optional[str] = ..., reason: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class ListSchedulesRequest(_message.Message):
    __slots__ = ("workflow", "limit", "cursor")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    limit: int
    cursor: str
    def __init__(self, workflow: _Optional[str] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ...) -> None: ...

class ListSchedulesResponse(_message.Message):
    __slots__ = ("schedules", "next_cursor")
    SCHEDULES_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    schedules: _containers.RepeatedCompositeFieldContainer[Schedule]
    next_cursor: str
    def __init__(self, schedules: _Optional[_Iterable[_Union[Schedule, _Mapping]]] = ..., next_cursor: _Optional[str] = ...) -> None: ...

class GetScheduleRequest(_message.Message):
    __slots__ = ("schedule_id",)
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    def __init__(self, schedule_id: _Optional[str] = ...) -> None: ...

class UpdateScheduleRequest(_message.Message):
    __slots__ = ("schedule_id", "workflow", "version", "input", "cron", "timezone", "interval", "overlap", "catch_up_window", "jitter", "paused", "fairness_key", "priority", "revision")
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CRON_FIELD_NUMBER: _ClassVar[int]
    TIMEZONE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    OVERLAP_FIELD_NUMBER: _ClassVar[int]
    CATCH_UP_WINDOW_FIELD_NUMBER: _ClassVar[int]
    JITTER_FIELD_NUMBER: _ClassVar[int]
    PAUSED_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    workflow: str
    version: str
    input: bytes
    cron: str
    timezone: str
    interval: str
    overlap: str
    catch_up_window: str
    jitter: str
    paused: bool
    fairness_key: str
    priority: int
    revision: int
    def __init__(self, schedule_id: _Optional[str] = ..., workflow: _Optional[str] = ..., version: _Optional[str] = ..., input: _Optional[bytes] = ..., cron: _Optional[str] = ..., timezone: _Optional[str] = ..., interval: _Optional[str] = ..., overlap: _Optional[str] = ..., catch_up_window: _Optional[str] = ..., jitter: _Optional[str] = ..., paused: _Optional[bool] = ..., fairness_key: _Optional[str] = ..., priority: _Optional[int] = ..., revision: _Optional[int] = ...) -> None: ...

class DeleteScheduleRequest(_message.Message):
    __slots__ = ("schedule_id",)
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    def __init__(self, schedule_id: _Optional[str] = ...) -> None: ...

class DeleteScheduleResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class PauseScheduleRequest(_message.Message):
    __slots__ = ("schedule_id",)
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    def __init__(self, schedule_id: _Optional[str] = ...) -> None: ...

class ResumeScheduleRequest(_message.Message):
    __slots__ = ("schedule_id",)
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    def __init__(self, schedule_id: _Optional[str] = ...) -> None: ...

class TriggerScheduleRequest(_message.Message):
    __slots__ = ("schedule_id",)
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    def __init__(self, schedule_id: _Optional[str] = ...) -> None: ...

class TriggerScheduleResponse(_message.Message):
    __slots__ = ("execution_id",)
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    def __init__(self, execution_id: _Optional[str] = ...) -> None: ...

class BackfillScheduleRequest(_message.Message):
    __slots__ = ("schedule_id", "to", "keep_live")
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    KEEP_LIVE_FIELD_NUMBER: _ClassVar[int]
    schedule_id: str
    to: str
    keep_live: bool
    def __init__(self, schedule_id: _Optional[str] = ..., to: _Optional[str] = ..., keep_live: _Optional[bool] = ..., **kwargs) -> None: ...

class BackfillScheduleResponse(_message.Message):
    __slots__ = ("occurrences", "warnings")
    OCCURRENCES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    occurrences: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, occurrences: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class PreviewScheduleRequest(_message.Message):
    __slots__ = ("cron", "timezone", "interval", "after_ms", "count")
    CRON_FIELD_NUMBER: _ClassVar[int]
    TIMEZONE_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_FIELD_NUMBER: _ClassVar[int]
    AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    cron: str
    timezone: str
    interval: str
    after_ms: int
    count: int
    def __init__(self, cron: _Optional[str] = ..., timezone: _Optional[str] = ..., interval: _Optional[str] = ..., after_ms: _Optional[int] = ..., count: _Optional[int] = ...) -> None: ...

class PreviewScheduleResponse(_message.Message):
    __slots__ = ("next_at_ms", "warnings")
    NEXT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    next_at_ms: _containers.RepeatedScalarFieldContainer[int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, next_at_ms: _Optional[_Iterable[int]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ListProblemsRequest(_message.Message):
    __slots__ = ("workflow", "failed_since_ms", "partial")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    FAILED_SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    failed_since_ms: int
    partial: bool
    def __init__(self, workflow: _Optional[str] = ..., failed_since_ms: _Optional[int] = ..., partial: _Optional[bool] = ...) -> None: ...

class ListProblemsResponse(_message.Message):
    __slots__ = ("groups", "unreachable_nodes", "as_of_ms", "other_stalls", "limit_backlogs", "expected_failures", "unavailable_shards", "read_only_shards", "warnings")
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    UNREACHABLE_NODES_FIELD_NUMBER: _ClassVar[int]
    AS_OF_MS_FIELD_NUMBER: _ClassVar[int]
    OTHER_STALLS_FIELD_NUMBER: _ClassVar[int]
    LIMIT_BACKLOGS_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FAILURES_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    READ_ONLY_SHARDS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    groups: _containers.RepeatedCompositeFieldContainer[ProblemGroup]
    unreachable_nodes: _containers.RepeatedScalarFieldContainer[int]
    as_of_ms: int
    other_stalls: _containers.RepeatedCompositeFieldContainer[StalledWork]
    limit_backlogs: _containers.RepeatedCompositeFieldContainer[LimitBacklog]
    expected_failures: ProblemGroup
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    read_only_shards: _containers.RepeatedScalarFieldContainer[int]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, groups: _Optional[_Iterable[_Union[ProblemGroup, _Mapping]]] = ..., unreachable_nodes: _Optional[_Iterable[int]] = ..., as_of_ms: _Optional[int] = ..., other_stalls: _Optional[_Iterable[_Union[StalledWork, _Mapping]]] = ..., limit_backlogs: _Optional[_Iterable[_Union[LimitBacklog, _Mapping]]] = ..., expected_failures: _Optional[_Union[ProblemGroup, _Mapping]] = ..., unavailable_shards: _Optional[_Iterable[int]] = ..., read_only_shards: _Optional[_Iterable[int]] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class LimitBacklog(_message.Message):
    __slots__ = ("limit", "workflow", "count", "at_least", "execution_id", "since_ms")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    limit: str
    workflow: str
    count: int
    at_least: bool
    execution_id: str
    since_ms: int
    def __init__(self, limit: _Optional[str] = ..., workflow: _Optional[str] = ..., count: _Optional[int] = ..., at_least: _Optional[bool] = ..., execution_id: _Optional[str] = ..., since_ms: _Optional[int] = ...) -> None: ...

class StalledWork(_message.Message):
    __slots__ = ("kind", "id", "workflow", "message", "since_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    ID_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    id: str
    workflow: str
    message: str
    since_ms: int
    def __init__(self, kind: _Optional[str] = ..., id: _Optional[str] = ..., workflow: _Optional[str] = ..., message: _Optional[str] = ..., since_ms: _Optional[int] = ...) -> None: ...

class Problem(_message.Message):
    __slots__ = ("kind", "message", "unit", "error_code", "task_name", "since_ms")
    KIND_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    message: str
    unit: str
    error_code: str
    task_name: str
    since_ms: int
    def __init__(self, kind: _Optional[str] = ..., message: _Optional[str] = ..., unit: _Optional[str] = ..., error_code: _Optional[str] = ..., task_name: _Optional[str] = ..., since_ms: _Optional[int] = ...) -> None: ...

class ProblemGroup(_message.Message):
    __slots__ = ("kind", "count", "at_least", "oldest_execution_id", "oldest_since_ms", "causes")
    KIND_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    OLDEST_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    OLDEST_SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    CAUSES_FIELD_NUMBER: _ClassVar[int]
    kind: str
    count: int
    at_least: bool
    oldest_execution_id: str
    oldest_since_ms: int
    causes: _containers.RepeatedCompositeFieldContainer[ProblemCause]
    def __init__(self, kind: _Optional[str] = ..., count: _Optional[int] = ..., at_least: _Optional[bool] = ..., oldest_execution_id: _Optional[str] = ..., oldest_since_ms: _Optional[int] = ..., causes: _Optional[_Iterable[_Union[ProblemCause, _Mapping]]] = ...) -> None: ...

class ProblemCause(_message.Message):
    __slots__ = ("workflow", "count", "execution_id", "problem", "advice")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    PROBLEM_FIELD_NUMBER: _ClassVar[int]
    ADVICE_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    count: int
    execution_id: str
    problem: Problem
    advice: str
    def __init__(self, workflow: _Optional[str] = ..., count: _Optional[int] = ..., execution_id: _Optional[str] = ..., problem: _Optional[_Union[Problem, _Mapping]] = ..., advice: _Optional[str] = ...) -> None: ...

class ExecutionCount(_message.Message):
    __slots__ = ("workflow", "version", "error_code", "count")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    version: str
    error_code: str
    count: int
    def __init__(self, workflow: _Optional[str] = ..., version: _Optional[str] = ..., error_code: _Optional[str] = ..., count: _Optional[int] = ...) -> None: ...

class ListBatchesRequest(_message.Message):
    __slots__ = ("limit", "cursor", "partial")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    limit: int
    cursor: str
    partial: bool
    def __init__(self, limit: _Optional[int] = ..., cursor: _Optional[str] = ..., partial: _Optional[bool] = ...) -> None: ...

class ListBatchesResponse(_message.Message):
    __slots__ = ("batches", "next_cursor", "unavailable_shards")
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    batches: _containers.RepeatedCompositeFieldContainer[Batch]
    next_cursor: str
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, batches: _Optional[_Iterable[_Union[Batch, _Mapping]]] = ..., next_cursor: _Optional[str] = ..., unavailable_shards: _Optional[_Iterable[int]] = ...) -> None: ...

class ExplainExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "run")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ...) -> None: ...

class Explanation(_message.Message):
    __slots__ = ("summary", "message", "units", "units_omitted", "root_cause", "steps", "last_seq", "latest_run", "parent_execution_id", "parent_unit", "schedule_id", "compensation", "internal_error", "trace_id", "as_of_ms", "annotations", "next_version", "limit", "superseded_by", "uncertain_effects", "uncertain_effects_omitted", "retained_until_ms")
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    UNITS_FIELD_NUMBER: _ClassVar[int]
    UNITS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    ROOT_CAUSE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    LAST_SEQ_FIELD_NUMBER: _ClassVar[int]
    LATEST_RUN_FIELD_NUMBER: _ClassVar[int]
    PARENT_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_UNIT_FIELD_NUMBER: _ClassVar[int]
    SCHEDULE_ID_FIELD_NUMBER: _ClassVar[int]
    COMPENSATION_FIELD_NUMBER: _ClassVar[int]
    INTERNAL_ERROR_FIELD_NUMBER: _ClassVar[int]
    TRACE_ID_FIELD_NUMBER: _ClassVar[int]
    AS_OF_MS_FIELD_NUMBER: _ClassVar[int]
    ANNOTATIONS_FIELD_NUMBER: _ClassVar[int]
    NEXT_VERSION_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    SUPERSEDED_BY_FIELD_NUMBER: _ClassVar[int]
    UNCERTAIN_EFFECTS_FIELD_NUMBER: _ClassVar[int]
    UNCERTAIN_EFFECTS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    RETAINED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    summary: ExecutionSummary
    message: str
    units: _containers.RepeatedCompositeFieldContainer[UnitSummary]
    units_omitted: int
    root_cause: RootCause
    steps: _containers.RepeatedCompositeFieldContainer[StepSummary]
    last_seq: int
    latest_run: int
    parent_execution_id: str
    parent_unit: str
    schedule_id: str
    compensation: str
    internal_error: Error
    trace_id: str
    as_of_ms: int
    annotations: _containers.RepeatedCompositeFieldContainer[Annotation]
    next_version: str
    limit: LimitWait
    superseded_by: str
    uncertain_effects: _containers.RepeatedScalarFieldContainer[str]
    uncertain_effects_omitted: int
    retained_until_ms: int
    def __init__(self, summary: _Optional[_Union[ExecutionSummary, _Mapping]] = ..., message: _Optional[str] = ..., units: _Optional[_Iterable[_Union[UnitSummary, _Mapping]]] = ..., units_omitted: _Optional[int] = ..., root_cause: _Optional[_Union[RootCause, _Mapping]] = ..., steps: _Optional[_Iterable[_Union[StepSummary, _Mapping]]] = ..., last_seq: _Optional[int] = ..., latest_run: _Optional[int] = ..., parent_execution_id: _Optional[str] = ..., parent_unit: _Optional[str] = ..., schedule_id: _Optional[str] = ..., compensation: _Optional[str] = ..., internal_error: _Optional[_Union[Error, _Mapping]] = ..., trace_id: _Optional[str] = ..., as_of_ms: _Optional[int] = ..., annotations: _Optional[_Iterable[_Union[Annotation, _Mapping]]] = ..., next_version: _Optional[str] = ..., limit: _Optional[_Union[LimitWait, _Mapping]] = ..., superseded_by: _Optional[str] = ..., uncertain_effects: _Optional[_Iterable[str]] = ..., uncertain_effects_omitted: _Optional[int] = ..., retained_until_ms: _Optional[int] = ...) -> None: ...

class RootCause(_message.Message):
    __slots__ = ("execution_id", "unit", "message")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    unit: str
    message: str
    def __init__(self, execution_id: _Optional[str] = ..., unit: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class StepSummary(_message.Message):
    __slots__ = ("step", "counts", "not_started", "repeated", "unit", "started_at_ms", "finished_at_ms")
    STEP_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    NOT_STARTED_FIELD_NUMBER: _ClassVar[int]
    REPEATED_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    step: str
    counts: _containers.RepeatedCompositeFieldContainer[StatusCount]
    not_started: int
    repeated: bool
    unit: UnitSummary
    started_at_ms: int
    finished_at_ms: int
    def __init__(self, step: _Optional[str] = ..., counts: _Optional[_Iterable[_Union[StatusCount, _Mapping]]] = ..., not_started: _Optional[int] = ..., repeated: _Optional[bool] = ..., unit: _Optional[_Union[UnitSummary, _Mapping]] = ..., started_at_ms: _Optional[int] = ..., finished_at_ms: _Optional[int] = ...) -> None: ...

class StatusCount(_message.Message):
    __slots__ = ("status", "count")
    STATUS_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    status: str
    count: int
    def __init__(self, status: _Optional[str] = ..., count: _Optional[int] = ...) -> None: ...

class UnitSummary(_message.Message):
    __slots__ = ("key", "step", "status", "attempt", "first_seq", "started_at_ms", "dispatched_at_ms", "finished_at_ms", "error", "handled", "outcome_unknown", "task_name", "worker_id", "child_execution_id", "wait", "label")
    KEY_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    FIRST_SEQ_FIELD_NUMBER: _ClassVar[int]
    STARTED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    DISPATCHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    HANDLED_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    CHILD_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    key: str
    step: str
    status: str
    attempt: int
    first_seq: int
    started_at_ms: int
    dispatched_at_ms: int
    finished_at_ms: int
    error: Error
    handled: bool
    outcome_unknown: bool
    task_name: str
    worker_id: str
    child_execution_id: str
    wait: Wait
    label: str
    def __init__(self, key: _Optional[str] = ..., step: _Optional[str] = ..., status: _Optional[str] = ..., attempt: _Optional[int] = ..., first_seq: _Optional[int] = ..., started_at_ms: _Optional[int] = ..., dispatched_at_ms: _Optional[int] = ..., finished_at_ms: _Optional[int] = ..., error: _Optional[_Union[Error, _Mapping]] = ..., handled: _Optional[bool] = ..., outcome_unknown: _Optional[bool] = ..., task_name: _Optional[str] = ..., worker_id: _Optional[str] = ..., child_execution_id: _Optional[str] = ..., wait: _Optional[_Union[Wait, _Mapping]] = ..., label: _Optional[str] = ...) -> None: ...

class Wait(_message.Message):
    __slots__ = ("reason", "message", "until_ms", "signals", "unmatched", "unmatched_count", "limit", "key")
    REASON_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    UNMATCHED_FIELD_NUMBER: _ClassVar[int]
    UNMATCHED_COUNT_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    reason: str
    message: str
    until_ms: int
    signals: _containers.RepeatedScalarFieldContainer[str]
    unmatched: _containers.RepeatedCompositeFieldContainer[BufferedSignal]
    unmatched_count: int
    limit: LimitWait
    key: str
    def __init__(self, reason: _Optional[str] = ..., message: _Optional[str] = ..., until_ms: _Optional[int] = ..., signals: _Optional[_Iterable[str]] = ..., unmatched: _Optional[_Iterable[_Union[BufferedSignal, _Mapping]]] = ..., unmatched_count: _Optional[int] = ..., limit: _Optional[_Union[LimitWait, _Mapping]] = ..., key: _Optional[str] = ...) -> None: ...

class BufferedSignal(_message.Message):
    __slots__ = ("signal", "seq")
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    signal: str
    seq: int
    def __init__(self, signal: _Optional[str] = ..., seq: _Optional[int] = ...) -> None: ...

class SearchUnitsRequest(_message.Message):
    __slots__ = ("execution_id", "run", "step", "prefix", "status", "chronological", "offset", "limit")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    CHRONOLOGICAL_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    step: str
    prefix: str
    status: str
    chronological: bool
    offset: int
    limit: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., step: _Optional[str] = ..., prefix: _Optional[str] = ..., status: _Optional[str] = ..., chronological: _Optional[bool] = ..., offset: _Optional[int] = ..., limit: _Optional[int] = ...) -> None: ...

class SearchUnitsResponse(_message.Message):
    __slots__ = ("units", "total")
    UNITS_FIELD_NUMBER: _ClassVar[int]
    TOTAL_FIELD_NUMBER: _ClassVar[int]
    units: _containers.RepeatedCompositeFieldContainer[UnitSummary]
    total: int
    def __init__(self, units: _Optional[_Iterable[_Union[UnitSummary, _Mapping]]] = ..., total: _Optional[int] = ...) -> None: ...

class GetUnitRequest(_message.Message):
    __slots__ = ("execution_id", "run", "key", "only")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ONLY_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    key: str
    only: str
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., key: _Optional[str] = ..., only: _Optional[str] = ...) -> None: ...

class Unit(_message.Message):
    __slots__ = ("summary", "input", "output", "error_details", "heartbeat_details", "idempotency_key", "omitted")
    SUMMARY_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    ERROR_DETAILS_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_DETAILS_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    OMITTED_FIELD_NUMBER: _ClassVar[int]
    summary: UnitSummary
    input: bytes
    output: bytes
    error_details: bytes
    heartbeat_details: bytes
    idempotency_key: str
    omitted: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, summary: _Optional[_Union[UnitSummary, _Mapping]] = ..., input: _Optional[bytes] = ..., output: _Optional[bytes] = ..., error_details: _Optional[bytes] = ..., heartbeat_details: _Optional[bytes] = ..., idempotency_key: _Optional[str] = ..., omitted: _Optional[_Iterable[str]] = ...) -> None: ...

class EvaluateExpressionRequest(_message.Message):
    __slots__ = ("execution_id", "expression")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    EXPRESSION_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    expression: str
    def __init__(self, execution_id: _Optional[str] = ..., expression: _Optional[str] = ...) -> None: ...

class EvaluateExpressionResponse(_message.Message):
    __slots__ = ("value",)
    VALUE_FIELD_NUMBER: _ClassVar[int]
    value: bytes
    def __init__(self, value: _Optional[bytes] = ...) -> None: ...

class CountStepsRequest(_message.Message):
    __slots__ = ("name", "version", "partial")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    partial: bool
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., partial: _Optional[bool] = ...) -> None: ...

class CountStepsResponse(_message.Message):
    __slots__ = ("steps", "executions", "at_least", "unavailable_shards")
    STEPS_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    steps: _containers.RepeatedCompositeFieldContainer[StepCount]
    executions: int
    at_least: bool
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, steps: _Optional[_Iterable[_Union[StepCount, _Mapping]]] = ..., executions: _Optional[int] = ..., at_least: _Optional[bool] = ..., unavailable_shards: _Optional[_Iterable[int]] = ...) -> None: ...

class StepCount(_message.Message):
    __slots__ = ("step", "executions", "stuck")
    STEP_FIELD_NUMBER: _ClassVar[int]
    EXECUTIONS_FIELD_NUMBER: _ClassVar[int]
    STUCK_FIELD_NUMBER: _ClassVar[int]
    step: str
    executions: int
    stuck: int
    def __init__(self, step: _Optional[str] = ..., executions: _Optional[int] = ..., stuck: _Optional[int] = ...) -> None: ...

class GetActivityRequest(_message.Message):
    __slots__ = ("name", "period")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PERIOD_FIELD_NUMBER: _ClassVar[int]
    name: str
    period: str
    def __init__(self, name: _Optional[str] = ..., period: _Optional[str] = ...) -> None: ...

class GetActivityResponse(_message.Message):
    __slots__ = ("interval_ms", "intervals", "deployments")
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    INTERVALS_FIELD_NUMBER: _ClassVar[int]
    DEPLOYMENTS_FIELD_NUMBER: _ClassVar[int]
    interval_ms: int
    intervals: _containers.RepeatedCompositeFieldContainer[ActivityInterval]
    deployments: _containers.RepeatedCompositeFieldContainer[Deployment]
    def __init__(self, interval_ms: _Optional[int] = ..., intervals: _Optional[_Iterable[_Union[ActivityInterval, _Mapping]]] = ..., deployments: _Optional[_Iterable[_Union[Deployment, _Mapping]]] = ...) -> None: ...

class ActivityInterval(_message.Message):
    __slots__ = ("start_ms", "started", "completed", "failed", "failed_attempts", "duration_p50_ms", "duration_p95_ms", "cancelled", "expected_failures", "failures_by_code")
    class FailuresByCodeEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    START_MS_FIELD_NUMBER: _ClassVar[int]
    STARTED_FIELD_NUMBER: _ClassVar[int]
    COMPLETED_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    FAILED_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    DURATION_P50_MS_FIELD_NUMBER: _ClassVar[int]
    DURATION_P95_MS_FIELD_NUMBER: _ClassVar[int]
    CANCELLED_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FAILURES_FIELD_NUMBER: _ClassVar[int]
    FAILURES_BY_CODE_FIELD_NUMBER: _ClassVar[int]
    start_ms: int
    started: int
    completed: int
    failed: int
    failed_attempts: int
    duration_p50_ms: int
    duration_p95_ms: int
    cancelled: int
    expected_failures: int
    failures_by_code: _containers.ScalarMap[str, int]
    def __init__(self, start_ms: _Optional[int] = ..., started: _Optional[int] = ..., completed: _Optional[int] = ..., failed: _Optional[int] = ..., failed_attempts: _Optional[int] = ..., duration_p50_ms: _Optional[int] = ..., duration_p95_ms: _Optional[int] = ..., cancelled: _Optional[int] = ..., expected_failures: _Optional[int] = ..., failures_by_code: _Optional[_Mapping[str, int]] = ...) -> None: ...

class ReadChangesRequest(_message.Message):
    __slots__ = ("cursor", "start", "workflows", "exclude_workflows", "kinds", "statuses", "attention", "limit", "wait_ms")
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    START_FIELD_NUMBER: _ClassVar[int]
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    EXCLUDE_WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    KINDS_FIELD_NUMBER: _ClassVar[int]
    STATUSES_FIELD_NUMBER: _ClassVar[int]
    ATTENTION_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    cursor: str
    start: str
    workflows: _containers.RepeatedScalarFieldContainer[str]
    exclude_workflows: _containers.RepeatedScalarFieldContainer[str]
    kinds: _containers.RepeatedScalarFieldContainer[str]
    statuses: _containers.RepeatedScalarFieldContainer[str]
    attention: bool
    limit: int
    wait_ms: int
    def __init__(self, cursor: _Optional[str] = ..., start: _Optional[str] = ..., workflows: _Optional[_Iterable[str]] = ..., exclude_workflows: _Optional[_Iterable[str]] = ..., kinds: _Optional[_Iterable[str]] = ..., statuses: _Optional[_Iterable[str]] = ..., attention: _Optional[bool] = ..., limit: _Optional[int] = ..., wait_ms: _Optional[int] = ...) -> None: ...

class ReadChangesResponse(_message.Message):
    __slots__ = ("changes", "cursor", "has_more", "unavailable_shards")
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_SHARDS_FIELD_NUMBER: _ClassVar[int]
    changes: _containers.RepeatedCompositeFieldContainer[ExecutionChange]
    cursor: str
    has_more: bool
    unavailable_shards: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, changes: _Optional[_Iterable[_Union[ExecutionChange, _Mapping]]] = ..., cursor: _Optional[str] = ..., has_more: _Optional[bool] = ..., unavailable_shards: _Optional[_Iterable[int]] = ...) -> None: ...

class ExecutionChange(_message.Message):
    __slots__ = ("id", "kind", "time_ms", "execution_id", "created_at_ms", "run", "seq", "workflow", "version", "status", "attention", "error_code", "expected_failure", "open_items", "item_kinds")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    ATTENTION_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_FAILURE_FIELD_NUMBER: _ClassVar[int]
    OPEN_ITEMS_FIELD_NUMBER: _ClassVar[int]
    ITEM_KINDS_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: str
    time_ms: int
    execution_id: str
    created_at_ms: int
    run: int
    seq: int
    workflow: str
    version: str
    status: str
    attention: bool
    error_code: str
    expected_failure: bool
    open_items: int
    item_kinds: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[str] = ..., time_ms: _Optional[int] = ..., execution_id: _Optional[str] = ..., created_at_ms: _Optional[int] = ..., run: _Optional[int] = ..., seq: _Optional[int] = ..., workflow: _Optional[str] = ..., version: _Optional[str] = ..., status: _Optional[str] = ..., attention: _Optional[bool] = ..., error_code: _Optional[str] = ..., expected_failure: _Optional[bool] = ..., open_items: _Optional[int] = ..., item_kinds: _Optional[_Iterable[str]] = ...) -> None: ...

class Deployment(_message.Message):
    __slots__ = ("version", "deployed_at_ms")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DEPLOYED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    version: str
    deployed_at_ms: int
    def __init__(self, version: _Optional[str] = ..., deployed_at_ms: _Optional[int] = ...) -> None: ...

class ListPinsRequest(_message.Message):
    __slots__ = ("child", "outdated")
    CHILD_FIELD_NUMBER: _ClassVar[int]
    OUTDATED_FIELD_NUMBER: _ClassVar[int]
    child: str
    outdated: bool
    def __init__(self, child: _Optional[str] = ..., outdated: _Optional[bool] = ...) -> None: ...

class ListPinsResponse(_message.Message):
    __slots__ = ("pins",)
    PINS_FIELD_NUMBER: _ClassVar[int]
    pins: _containers.RepeatedCompositeFieldContainer[ChildPin]
    def __init__(self, pins: _Optional[_Iterable[_Union[ChildPin, _Mapping]]] = ...) -> None: ...

class ChildPin(_message.Message):
    __slots__ = ("parent", "parent_version", "child", "child_version", "withdrawn", "latest")
    PARENT_FIELD_NUMBER: _ClassVar[int]
    PARENT_VERSION_FIELD_NUMBER: _ClassVar[int]
    CHILD_FIELD_NUMBER: _ClassVar[int]
    CHILD_VERSION_FIELD_NUMBER: _ClassVar[int]
    WITHDRAWN_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    parent: str
    parent_version: str
    child: str
    child_version: str
    withdrawn: bool
    latest: str
    def __init__(self, parent: _Optional[str] = ..., parent_version: _Optional[str] = ..., child: _Optional[str] = ..., child_version: _Optional[str] = ..., withdrawn: _Optional[bool] = ..., latest: _Optional[str] = ...) -> None: ...

class GetCallerRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class Caller(_message.Message):
    __slots__ = ("name", "actions", "workflows", "operations", "payloads", "ids")
    NAME_FIELD_NUMBER: _ClassVar[int]
    ACTIONS_FIELD_NUMBER: _ClassVar[int]
    WORKFLOWS_FIELD_NUMBER: _ClassVar[int]
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    PAYLOADS_FIELD_NUMBER: _ClassVar[int]
    IDS_FIELD_NUMBER: _ClassVar[int]
    name: str
    actions: _containers.RepeatedScalarFieldContainer[str]
    workflows: _containers.RepeatedScalarFieldContainer[str]
    operations: _containers.RepeatedScalarFieldContainer[str]
    payloads: bool
    ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, name: _Optional[str] = ..., actions: _Optional[_Iterable[str]] = ..., workflows: _Optional[_Iterable[str]] = ..., operations: _Optional[_Iterable[str]] = ..., payloads: _Optional[bool] = ..., ids: _Optional[_Iterable[str]] = ...) -> None: ...

class Annotation(_message.Message):
    __slots__ = ("type", "seq", "timestamp_ms", "from_version", "from_definition_hash", "version", "definition_hash", "revised_steps", "message", "origin_execution_id", "origin_run", "from_step", "with_input")
    TYPE_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    FROM_VERSION_FIELD_NUMBER: _ClassVar[int]
    FROM_DEFINITION_HASH_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DEFINITION_HASH_FIELD_NUMBER: _ClassVar[int]
    REVISED_STEPS_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    ORIGIN_RUN_FIELD_NUMBER: _ClassVar[int]
    FROM_STEP_FIELD_NUMBER: _ClassVar[int]
    WITH_INPUT_FIELD_NUMBER: _ClassVar[int]
    type: str
    seq: int
    timestamp_ms: int
    from_version: str
    from_definition_hash: str
    version: str
    definition_hash: str
    revised_steps: _containers.RepeatedScalarFieldContainer[str]
    message: str
    origin_execution_id: str
    origin_run: int
    from_step: str
    with_input: bool
    def __init__(self, type: _Optional[str] = ..., seq: _Optional[int] = ..., timestamp_ms: _Optional[int] = ..., from_version: _Optional[str] = ..., from_definition_hash: _Optional[str] = ..., version: _Optional[str] = ..., definition_hash: _Optional[str] = ..., revised_steps: _Optional[_Iterable[str]] = ..., message: _Optional[str] = ..., origin_execution_id: _Optional[str] = ..., origin_run: _Optional[int] = ..., from_step: _Optional[str] = ..., with_input: _Optional[bool] = ...) -> None: ...

class MigrateExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "version", "at", "drop_compensations", "dry_run", "update_queued_tasks")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    DROP_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    UPDATE_QUEUED_TASKS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    version: str
    at: str
    drop_compensations: bool
    dry_run: bool
    update_queued_tasks: bool
    def __init__(self, execution_id: _Optional[str] = ..., version: _Optional[str] = ..., at: _Optional[str] = ..., drop_compensations: _Optional[bool] = ..., dry_run: _Optional[bool] = ..., update_queued_tasks: _Optional[bool] = ...) -> None: ...

class MigrateExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "run", "from_version", "version", "outcome", "obstacles", "warnings", "effects")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    FROM_VERSION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    OBSTACLES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    from_version: str
    version: str
    outcome: str
    obstacles: _containers.RepeatedCompositeFieldContainer[MigrationFinding]
    warnings: _containers.RepeatedCompositeFieldContainer[MigrationFinding]
    effects: _containers.RepeatedCompositeFieldContainer[Effect]
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., from_version: _Optional[str] = ..., version: _Optional[str] = ..., outcome: _Optional[str] = ..., obstacles: _Optional[_Iterable[_Union[MigrationFinding, _Mapping]]] = ..., warnings: _Optional[_Iterable[_Union[MigrationFinding, _Mapping]]] = ..., effects: _Optional[_Iterable[_Union[Effect, _Mapping]]] = ...) -> None: ...

class MigrationFinding(_message.Message):
    __slots__ = ("step", "message")
    STEP_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    step: str
    message: str
    def __init__(self, step: _Optional[str] = ..., message: _Optional[str] = ...) -> None: ...

class CheckMigrationRequest(_message.Message):
    __slots__ = ("filter", "execution_ids", "version", "at", "drop_compensations", "cursor", "update_queued_tasks", "has_execution_ids")
    FILTER_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    AT_FIELD_NUMBER: _ClassVar[int]
    DROP_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    UPDATE_QUEUED_TASKS_FIELD_NUMBER: _ClassVar[int]
    HAS_EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    filter: ExecutionFilter
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    version: str
    at: str
    drop_compensations: bool
    cursor: str
    update_queued_tasks: bool
    has_execution_ids: bool
    def __init__(self, filter: _Optional[_Union[ExecutionFilter, _Mapping]] = ..., execution_ids: _Optional[_Iterable[str]] = ..., version: _Optional[str] = ..., at: _Optional[str] = ..., drop_compensations: _Optional[bool] = ..., cursor: _Optional[str] = ..., update_queued_tasks: _Optional[bool] = ..., has_execution_ids: _Optional[bool] = ...) -> None: ...

class CheckMigrationResponse(_message.Message):
    __slots__ = ("version", "movable", "unchanged", "refused", "obstacles", "warnings", "next_cursor")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    MOVABLE_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_FIELD_NUMBER: _ClassVar[int]
    REFUSED_FIELD_NUMBER: _ClassVar[int]
    OBSTACLES_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    version: str
    movable: int
    unchanged: int
    refused: int
    obstacles: _containers.RepeatedCompositeFieldContainer[FindingGroup]
    warnings: _containers.RepeatedCompositeFieldContainer[FindingGroup]
    next_cursor: str
    def __init__(self, version: _Optional[str] = ..., movable: _Optional[int] = ..., unchanged: _Optional[int] = ..., refused: _Optional[int] = ..., obstacles: _Optional[_Iterable[_Union[FindingGroup, _Mapping]]] = ..., warnings: _Optional[_Iterable[_Union[FindingGroup, _Mapping]]] = ..., next_cursor: _Optional[str] = ...) -> None: ...

class FindingGroup(_message.Message):
    __slots__ = ("step", "message", "count", "execution_ids")
    STEP_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    step: str
    message: str
    count: int
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, step: _Optional[str] = ..., message: _Optional[str] = ..., count: _Optional[int] = ..., execution_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class RerunExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "from_step", "version", "new_execution_id", "dry_run", "input", "change_compensations")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FROM_STEP_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    NEW_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CHANGE_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    from_step: str
    version: str
    new_execution_id: str
    dry_run: bool
    input: bytes
    change_compensations: bool
    def __init__(self, execution_id: _Optional[str] = ..., from_step: _Optional[str] = ..., version: _Optional[str] = ..., new_execution_id: _Optional[str] = ..., dry_run: _Optional[bool] = ..., input: _Optional[bytes] = ..., change_compensations: _Optional[bool] = ...) -> None: ...

class RerunExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "version", "created", "kept_steps", "repeated_steps", "warnings", "repeats", "if_succeeds", "if_fails")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    CREATED_FIELD_NUMBER: _ClassVar[int]
    KEPT_STEPS_FIELD_NUMBER: _ClassVar[int]
    REPEATED_STEPS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    IF_SUCCEEDS_FIELD_NUMBER: _ClassVar[int]
    IF_FAILS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    version: str
    created: bool
    kept_steps: _containers.RepeatedScalarFieldContainer[str]
    repeated_steps: _containers.RepeatedScalarFieldContainer[str]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    repeats: _containers.RepeatedCompositeFieldContainer[RepeatedWork]
    if_succeeds: _containers.RepeatedCompositeFieldContainer[ForecastChange]
    if_fails: _containers.RepeatedCompositeFieldContainer[ForecastChange]
    def __init__(self, execution_id: _Optional[str] = ..., version: _Optional[str] = ..., created: _Optional[bool] = ..., kept_steps: _Optional[_Iterable[str]] = ..., repeated_steps: _Optional[_Iterable[str]] = ..., warnings: _Optional[_Iterable[str]] = ..., repeats: _Optional[_Iterable[_Union[RepeatedWork, _Mapping]]] = ..., if_succeeds: _Optional[_Iterable[_Union[ForecastChange, _Mapping]]] = ..., if_fails: _Optional[_Iterable[_Union[ForecastChange, _Mapping]]] = ...) -> None: ...

class RepeatedWork(_message.Message):
    __slots__ = ("execution_id", "units", "units_omitted")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    UNITS_FIELD_NUMBER: _ClassVar[int]
    UNITS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    units: _containers.RepeatedScalarFieldContainer[str]
    units_omitted: int
    def __init__(self, execution_id: _Optional[str] = ..., units: _Optional[_Iterable[str]] = ..., units_omitted: _Optional[int] = ...) -> None: ...

class PreviewCommandRequest(_message.Message):
    __slots__ = ("execution_id", "action", "force", "steps", "redrive_action", "output", "version", "drop_compensations", "signal", "payload", "has_steps", "input", "change_compensations", "end_attempt")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    ACTION_FIELD_NUMBER: _ClassVar[int]
    FORCE_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    REDRIVE_ACTION_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    DROP_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    HAS_STEPS_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    CHANGE_COMPENSATIONS_FIELD_NUMBER: _ClassVar[int]
    END_ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    action: str
    force: bool
    steps: _containers.RepeatedScalarFieldContainer[str]
    redrive_action: str
    output: bytes
    version: str
    drop_compensations: bool
    signal: str
    payload: bytes
    has_steps: bool
    input: bytes
    change_compensations: bool
    end_attempt: bool
    def __init__(self, execution_id: _Optional[str] = ..., action: _Optional[str] = ..., force: _Optional[bool] = ..., steps: _Optional[_Iterable[str]] = ..., redrive_action: _Optional[str] = ..., output: _Optional[bytes] = ..., version: _Optional[str] = ..., drop_compensations: _Optional[bool] = ..., signal: _Optional[str] = ..., payload: _Optional[bytes] = ..., has_steps: _Optional[bool] = ..., input: _Optional[bytes] = ..., change_compensations: _Optional[bool] = ..., end_attempt: _Optional[bool] = ...) -> None: ...

class PreviewCommandResponse(_message.Message):
    __slots__ = ("execution_id", "run", "status", "effects", "events", "event_count", "truncated", "warnings", "repeats", "superseded_by", "also_redriven", "if_succeeds", "if_fails")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    EVENTS_FIELD_NUMBER: _ClassVar[int]
    EVENT_COUNT_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    REPEATS_FIELD_NUMBER: _ClassVar[int]
    SUPERSEDED_BY_FIELD_NUMBER: _ClassVar[int]
    ALSO_REDRIVEN_FIELD_NUMBER: _ClassVar[int]
    IF_SUCCEEDS_FIELD_NUMBER: _ClassVar[int]
    IF_FAILS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    status: str
    effects: _containers.RepeatedCompositeFieldContainer[Effect]
    events: _containers.RepeatedScalarFieldContainer[bytes]
    event_count: int
    truncated: bool
    warnings: _containers.RepeatedScalarFieldContainer[str]
    repeats: _containers.RepeatedCompositeFieldContainer[RepeatedWork]
    superseded_by: str
    also_redriven: _containers.RepeatedScalarFieldContainer[str]
    if_succeeds: _containers.RepeatedCompositeFieldContainer[ForecastChange]
    if_fails: _containers.RepeatedCompositeFieldContainer[ForecastChange]
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., status: _Optional[str] = ..., effects: _Optional[_Iterable[_Union[Effect, _Mapping]]] = ..., events: _Optional[_Iterable[bytes]] = ..., event_count: _Optional[int] = ..., truncated: _Optional[bool] = ..., warnings: _Optional[_Iterable[str]] = ..., repeats: _Optional[_Iterable[_Union[RepeatedWork, _Mapping]]] = ..., superseded_by: _Optional[str] = ..., also_redriven: _Optional[_Iterable[str]] = ..., if_succeeds: _Optional[_Iterable[_Union[ForecastChange, _Mapping]]] = ..., if_fails: _Optional[_Iterable[_Union[ForecastChange, _Mapping]]] = ...) -> None: ...

class Effect(_message.Message):
    __slots__ = ("kind", "step", "count", "message")
    KIND_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    kind: str
    step: str
    count: int
    message: str
    def __init__(self, kind: _Optional[str] = ..., step: _Optional[str] = ..., count: _Optional[int] = ..., message: _Optional[str] = ...) -> None: ...

class WithdrawWorkflowRequest(_message.Message):
    __slots__ = ("name", "version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ...) -> None: ...

class WithdrawWorkflowResponse(_message.Message):
    __slots__ = ("name", "version", "withdrawn_at_ms", "latest")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WITHDRAWN_AT_MS_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    withdrawn_at_ms: int
    latest: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., withdrawn_at_ms: _Optional[int] = ..., latest: _Optional[str] = ...) -> None: ...

class ReinstateWorkflowRequest(_message.Message):
    __slots__ = ("name", "version")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ...) -> None: ...

class ReinstateWorkflowResponse(_message.Message):
    __slots__ = ("name", "version", "latest")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    name: str
    version: str
    latest: str
    def __init__(self, name: _Optional[str] = ..., version: _Optional[str] = ..., latest: _Optional[str] = ...) -> None: ...

class DiffWorkflowRequest(_message.Message):
    __slots__ = ("name", "to")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    name: str
    to: str
    def __init__(self, name: _Optional[str] = ..., to: _Optional[str] = ..., **kwargs) -> None: ...

class DiffWorkflowResponse(_message.Message):
    __slots__ = ("name", "to", "changes", "truncated")
    NAME_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    TO_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    name: str
    to: ComparedVersion
    changes: _containers.RepeatedCompositeFieldContainer[DefinitionChange]
    truncated: bool
    def __init__(self, name: _Optional[str] = ..., to: _Optional[_Union[ComparedVersion, _Mapping]] = ..., changes: _Optional[_Iterable[_Union[DefinitionChange, _Mapping]]] = ..., truncated: _Optional[bool] = ..., **kwargs) -> None: ...

class ComparedVersion(_message.Message):
    __slots__ = ("version", "open", "at_least")
    VERSION_FIELD_NUMBER: _ClassVar[int]
    OPEN_FIELD_NUMBER: _ClassVar[int]
    AT_LEAST_FIELD_NUMBER: _ClassVar[int]
    version: str
    open: int
    at_least: bool
    def __init__(self, version: _Optional[str] = ..., open: _Optional[int] = ..., at_least: _Optional[bool] = ...) -> None: ...

class DefinitionChange(_message.Message):
    __slots__ = ("kind", "step", "field", "before", "after")
    KIND_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    FIELD_FIELD_NUMBER: _ClassVar[int]
    BEFORE_FIELD_NUMBER: _ClassVar[int]
    AFTER_FIELD_NUMBER: _ClassVar[int]
    kind: str
    step: str
    field: str
    before: bytes
    after: bytes
    def __init__(self, kind: _Optional[str] = ..., step: _Optional[str] = ..., field: _Optional[str] = ..., before: _Optional[bytes] = ..., after: _Optional[bytes] = ...) -> None: ...

class BacktestWorkflowRequest(_message.Message):
    __slots__ = ("source", "format", "filter", "limit", "cursor")
    SOURCE_FIELD_NUMBER: _ClassVar[int]
    FORMAT_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    source: str
    format: str
    filter: ExecutionFilter
    limit: int
    cursor: str
    def __init__(self, source: _Optional[str] = ..., format: _Optional[str] = ..., filter: _Optional[_Union[ExecutionFilter, _Mapping]] = ..., limit: _Optional[int] = ..., cursor: _Optional[str] = ...) -> None: ...

class BacktestWorkflowResponse(_message.Message):
    __slots__ = ("workflow", "unchanged", "changed", "untested", "groups", "next_cursor")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    UNCHANGED_FIELD_NUMBER: _ClassVar[int]
    CHANGED_FIELD_NUMBER: _ClassVar[int]
    UNTESTED_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    NEXT_CURSOR_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    unchanged: int
    changed: int
    untested: int
    groups: _containers.RepeatedCompositeFieldContainer[BacktestGroup]
    next_cursor: str
    def __init__(self, workflow: _Optional[str] = ..., unchanged: _Optional[int] = ..., changed: _Optional[int] = ..., untested: _Optional[int] = ..., groups: _Optional[_Iterable[_Union[BacktestGroup, _Mapping]]] = ..., next_cursor: _Optional[str] = ...) -> None: ...

class BacktestGroup(_message.Message):
    __slots__ = ("kind", "step", "message", "count", "examples")
    KIND_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    EXAMPLES_FIELD_NUMBER: _ClassVar[int]
    kind: str
    step: str
    message: str
    count: int
    examples: _containers.RepeatedCompositeFieldContainer[BacktestExample]
    def __init__(self, kind: _Optional[str] = ..., step: _Optional[str] = ..., message: _Optional[str] = ..., count: _Optional[int] = ..., examples: _Optional[_Iterable[_Union[BacktestExample, _Mapping]]] = ...) -> None: ...

class BacktestExample(_message.Message):
    __slots__ = ("execution_id", "detail")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    DETAIL_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    detail: str
    def __init__(self, execution_id: _Optional[str] = ..., detail: _Optional[str] = ...) -> None: ...

class LimitSettings(_message.Message):
    __slots__ = ("task", "workflow", "key", "concurrency", "rate", "burst", "when_full", "overrides", "key_per_run", "fair", "quiet_period", "max_delay", "queue_timeout", "within", "locked")
    class OverridesEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: LimitOverride
        def __init__(self, key: _Optional[str] = ..., value: _Optional[_Union[LimitOverride, _Mapping]] = ...) -> None: ...
    TASK_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    WHEN_FULL_FIELD_NUMBER: _ClassVar[int]
    OVERRIDES_FIELD_NUMBER: _ClassVar[int]
    KEY_PER_RUN_FIELD_NUMBER: _ClassVar[int]
    FAIR_FIELD_NUMBER: _ClassVar[int]
    QUIET_PERIOD_FIELD_NUMBER: _ClassVar[int]
    MAX_DELAY_FIELD_NUMBER: _ClassVar[int]
    QUEUE_TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    WITHIN_FIELD_NUMBER: _ClassVar[int]
    LOCKED_FIELD_NUMBER: _ClassVar[int]
    task: str
    workflow: str
    key: str
    concurrency: int
    rate: str
    burst: int
    when_full: str
    overrides: _containers.MessageMap[str, LimitOverride]
    key_per_run: bool
    fair: bool
    quiet_period: str
    max_delay: str
    queue_timeout: str
    within: str
    locked: bool
    def __init__(self, task: _Optional[str] = ..., workflow: _Optional[str] = ..., key: _Optional[str] = ..., concurrency: _Optional[int] = ..., rate: _Optional[str] = ..., burst: _Optional[int] = ..., when_full: _Optional[str] = ..., overrides: _Optional[_Mapping[str, LimitOverride]] = ..., key_per_run: _Optional[bool] = ..., fair: _Optional[bool] = ..., quiet_period: _Optional[str] = ..., max_delay: _Optional[str] = ..., queue_timeout: _Optional[str] = ..., within: _Optional[str] = ..., locked: _Optional[bool] = ...) -> None: ...

class LimitOverride(_message.Message):
    __slots__ = ("concurrency", "rate", "burst")
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    BURST_FIELD_NUMBER: _ClassVar[int]
    concurrency: int
    rate: str
    burst: int
    def __init__(self, concurrency: _Optional[int] = ..., rate: _Optional[str] = ..., burst: _Optional[int] = ...) -> None: ...

class Limit(_message.Message):
    __slots__ = ("name", "settings", "revision", "created_at_ms", "updated_at_ms", "usage")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    name: str
    settings: LimitSettings
    revision: int
    created_at_ms: int
    updated_at_ms: int
    usage: LimitUsage
    def __init__(self, name: _Optional[str] = ..., settings: _Optional[_Union[LimitSettings, _Mapping]] = ..., revision: _Optional[int] = ..., created_at_ms: _Optional[int] = ..., updated_at_ms: _Optional[int] = ..., usage: _Optional[_Union[LimitUsage, _Mapping]] = ...) -> None: ...

class LimitUsage(_message.Message):
    __slots__ = ("held", "waiting", "keys", "partial", "key_error")
    HELD_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    KEY_ERROR_FIELD_NUMBER: _ClassVar[int]
    held: int
    waiting: int
    keys: int
    partial: bool
    key_error: str
    def __init__(self, held: _Optional[int] = ..., waiting: _Optional[int] = ..., keys: _Optional[int] = ..., partial: _Optional[bool] = ..., key_error: _Optional[str] = ...) -> None: ...

class SetLimitRequest(_message.Message):
    __slots__ = ("name", "settings", "revision", "dry_run")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    name: str
    settings: LimitSettings
    revision: int
    dry_run: bool
    def __init__(self, name: _Optional[str] = ..., settings: _Optional[_Union[LimitSettings, _Mapping]] = ..., revision: _Optional[int] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class SetLimitResponse(_message.Message):
    __slots__ = ("limit", "outcome", "warnings")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    limit: Limit
    outcome: str
    warnings: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, limit: _Optional[_Union[Limit, _Mapping]] = ..., outcome: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...

class ListLimitsRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ListLimitsResponse(_message.Message):
    __slots__ = ("limits",)
    LIMITS_FIELD_NUMBER: _ClassVar[int]
    limits: _containers.RepeatedCompositeFieldContainer[Limit]
    def __init__(self, limits: _Optional[_Iterable[_Union[Limit, _Mapping]]] = ...) -> None: ...

class GetLimitRequest(_message.Message):
    __slots__ = ("name", "key")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class GetLimitResponse(_message.Message):
    __slots__ = ("limit", "keys", "sampled")
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    SAMPLED_FIELD_NUMBER: _ClassVar[int]
    limit: Limit
    keys: _containers.RepeatedCompositeFieldContainer[LimitKey]
    sampled: bool
    def __init__(self, limit: _Optional[_Union[Limit, _Mapping]] = ..., keys: _Optional[_Iterable[_Union[LimitKey, _Mapping]]] = ..., sampled: _Optional[bool] = ...) -> None: ...

class LimitKey(_message.Message):
    __slots__ = ("key", "concurrency", "rate", "held", "waiting", "holders", "waiters", "next_grant_at_ms")
    KEY_FIELD_NUMBER: _ClassVar[int]
    CONCURRENCY_FIELD_NUMBER: _ClassVar[int]
    RATE_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    WAITING_FIELD_NUMBER: _ClassVar[int]
    HOLDERS_FIELD_NUMBER: _ClassVar[int]
    WAITERS_FIELD_NUMBER: _ClassVar[int]
    NEXT_GRANT_AT_MS_FIELD_NUMBER: _ClassVar[int]
    key: str
    concurrency: int
    rate: str
    held: int
    waiting: int
    holders: _containers.RepeatedCompositeFieldContainer[Permit]
    waiters: _containers.RepeatedCompositeFieldContainer[Permit]
    next_grant_at_ms: int
    def __init__(self, key: _Optional[str] = ..., concurrency: _Optional[int] = ..., rate: _Optional[str] = ..., held: _Optional[int] = ..., waiting: _Optional[int] = ..., holders: _Optional[_Iterable[_Union[Permit, _Mapping]]] = ..., waiters: _Optional[_Iterable[_Union[Permit, _Mapping]]] = ..., next_grant_at_ms: _Optional[int] = ...) -> None: ...

class Permit(_message.Message):
    __slots__ = ("execution_id", "workflow", "unit", "since_ms")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    workflow: str
    unit: str
    since_ms: int
    def __init__(self, execution_id: _Optional[str] = ..., workflow: _Optional[str] = ..., unit: _Optional[str] = ..., since_ms: _Optional[int] = ...) -> None: ...

class DeleteLimitRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class DeleteLimitResponse(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class LimitWait(_message.Message):
    __slots__ = ("name", "key", "key_error", "usage")
    NAME_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    KEY_ERROR_FIELD_NUMBER: _ClassVar[int]
    USAGE_FIELD_NUMBER: _ClassVar[int]
    name: str
    key: str
    key_error: str
    usage: LimitKey
    def __init__(self, name: _Optional[str] = ..., key: _Optional[str] = ..., key_error: _Optional[str] = ..., usage: _Optional[_Union[LimitKey, _Mapping]] = ...) -> None: ...

class SignalByKeyRequest(_message.Message):
    __slots__ = ("workflow", "signal", "key", "payload", "dedup_id", "ttl_ms")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    DEDUP_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    signal: str
    key: str
    payload: bytes
    dedup_id: str
    ttl_ms: int
    def __init__(self, workflow: _Optional[str] = ..., signal: _Optional[str] = ..., key: _Optional[str] = ..., payload: _Optional[bytes] = ..., dedup_id: _Optional[str] = ..., ttl_ms: _Optional[int] = ...) -> None: ...

class SignalByKeyResponse(_message.Message):
    __slots__ = ("accepted", "duplicate", "state", "execution_id", "expires_at_ms")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    duplicate: bool
    state: str
    execution_id: str
    expires_at_ms: int
    def __init__(self, accepted: _Optional[bool] = ..., duplicate: _Optional[bool] = ..., state: _Optional[str] = ..., execution_id: _Optional[str] = ..., expires_at_ms: _Optional[int] = ...) -> None: ...

class ListKeyedSignalsRequest(_message.Message):
    __slots__ = ("workflow", "key", "limit")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    key: str
    limit: int
    def __init__(self, workflow: _Optional[str] = ..., key: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListKeyedSignalsResponse(_message.Message):
    __slots__ = ("signals", "waits", "truncated")
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    WAITS_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    signals: _containers.RepeatedCompositeFieldContainer[KeyedSignal]
    waits: _containers.RepeatedCompositeFieldContainer[KeyedWait]
    truncated: bool
    def __init__(self, signals: _Optional[_Iterable[_Union[KeyedSignal, _Mapping]]] = ..., waits: _Optional[_Iterable[_Union[KeyedWait, _Mapping]]] = ..., truncated: _Optional[bool] = ...) -> None: ...

class KeyedSignal(_message.Message):
    __slots__ = ("signal", "key", "dedup_id", "state", "received_at_ms", "expires_at_ms", "execution_id", "error")
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    DEDUP_ID_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    EXPIRES_AT_MS_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    ERROR_FIELD_NUMBER: _ClassVar[int]
    signal: str
    key: str
    dedup_id: str
    state: str
    received_at_ms: int
    expires_at_ms: int
    execution_id: str
    error: str
    def __init__(self, signal: _Optional[str] = ..., key: _Optional[str] = ..., dedup_id: _Optional[str] = ..., state: _Optional[str] = ..., received_at_ms: _Optional[int] = ..., expires_at_ms: _Optional[int] = ..., execution_id: _Optional[str] = ..., error: _Optional[str] = ...) -> None: ...

class KeyedWait(_message.Message):
    __slots__ = ("execution_id", "run", "unit", "signals", "since_ms")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    unit: str
    signals: _containers.RepeatedScalarFieldContainer[str]
    since_ms: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., unit: _Optional[str] = ..., signals: _Optional[_Iterable[str]] = ..., since_ms: _Optional[int] = ...) -> None: ...

class DeleteKeyedSignalsRequest(_message.Message):
    __slots__ = ("workflow", "key")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    key: str
    def __init__(self, workflow: _Optional[str] = ..., key: _Optional[str] = ...) -> None: ...

class DeleteKeyedSignalsResponse(_message.Message):
    __slots__ = ("deleted", "delivering_to")
    DELETED_FIELD_NUMBER: _ClassVar[int]
    DELIVERING_TO_FIELD_NUMBER: _ClassVar[int]
    deleted: int
    delivering_to: str
    def __init__(self, deleted: _Optional[int] = ..., delivering_to: _Optional[str] = ...) -> None: ...

class CompleteDeferredRequest(_message.Message):
    __slots__ = ("token", "output")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    token: str
    output: bytes
    def __init__(self, token: _Optional[str] = ..., output: _Optional[bytes] = ...) -> None: ...

class FailDeferredRequest(_message.Message):
    __slots__ = ("token", "error_code", "error_message", "retryable", "unknown", "details")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    token: str
    error_code: str
    error_message: str
    retryable: bool
    unknown: bool
    details: bytes
    def __init__(self, token: _Optional[str] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., retryable: _Optional[bool] = ..., unknown: _Optional[bool] = ..., details: _Optional[bytes] = ...) -> None: ...

class DeferredResultResponse(_message.Message):
    __slots__ = ("accepted", "reason")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    reason: str
    def __init__(self, accepted: _Optional[bool] = ..., reason: _Optional[str] = ...) -> None: ...

class StreamExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "run", "omit_payloads")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    FROM_FIELD_NUMBER: _ClassVar[int]
    OMIT_PAYLOADS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    omit_payloads: bool
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., omit_payloads: _Optional[bool] = ..., **kwargs) -> None: ...

class ExecutionUpdate(_message.Message):
    __slots__ = ("kind", "run", "seq", "event", "unit", "details", "status")
    KIND_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    EVENT_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    kind: str
    run: int
    seq: int
    event: bytes
    unit: str
    details: bytes
    status: str
    def __init__(self, kind: _Optional[str] = ..., run: _Optional[int] = ..., seq: _Optional[int] = ..., event: _Optional[bytes] = ..., unit: _Optional[str] = ..., details: _Optional[bytes] = ..., status: _Optional[str] = ...) -> None: ...

class WebhookSettings(_message.Message):
    __slots__ = ("workflow", "version", "signal", "execution_id", "key", "payload", "filter", "dedup_id", "ttl_ms", "scheme", "replay_window_ms", "hmac", "fairness_key", "priority", "start_input")
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    SIGNAL_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    FILTER_FIELD_NUMBER: _ClassVar[int]
    DEDUP_ID_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    SCHEME_FIELD_NUMBER: _ClassVar[int]
    REPLAY_WINDOW_MS_FIELD_NUMBER: _ClassVar[int]
    HMAC_FIELD_NUMBER: _ClassVar[int]
    FAIRNESS_KEY_FIELD_NUMBER: _ClassVar[int]
    PRIORITY_FIELD_NUMBER: _ClassVar[int]
    START_INPUT_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    version: str
    signal: str
    execution_id: str
    key: str
    payload: str
    filter: str
    dedup_id: str
    ttl_ms: int
    scheme: str
    replay_window_ms: int
    hmac: HmacSettings
    fairness_key: str
    priority: str
    start_input: str
    def __init__(self, workflow: _Optional[str] = ..., version: _Optional[str] = ..., signal: _Optional[str] = ..., execution_id: _Optional[str] = ..., key: _Optional[str] = ..., payload: _Optional[str] = ..., filter: _Optional[str] = ..., dedup_id: _Optional[str] = ..., ttl_ms: _Optional[int] = ..., scheme: _Optional[str] = ..., replay_window_ms: _Optional[int] = ..., hmac: _Optional[_Union[HmacSettings, _Mapping]] = ..., fairness_key: _Optional[str] = ..., priority: _Optional[str] = ..., start_input: _Optional[str] = ...) -> None: ...

class HmacSettings(_message.Message):
    __slots__ = ("header", "algorithm", "encoding", "prefix", "timestamp_header")
    HEADER_FIELD_NUMBER: _ClassVar[int]
    ALGORITHM_FIELD_NUMBER: _ClassVar[int]
    ENCODING_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_HEADER_FIELD_NUMBER: _ClassVar[int]
    header: str
    algorithm: str
    encoding: str
    prefix: str
    timestamp_header: str
    def __init__(self, header: _Optional[str] = ..., algorithm: _Optional[str] = ..., encoding: _Optional[str] = ..., prefix: _Optional[str] = ..., timestamp_header: _Optional[str] = ...) -> None: ...

class Webhook(_message.Message):
    __slots__ = ("name", "settings", "path", "url", "secret", "previous_secret_until_ms", "revision", "created_at_ms", "updated_at_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    URL_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_SECRET_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    CREATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    settings: WebhookSettings
    path: str
    url: str
    secret: str
    previous_secret_until_ms: int
    revision: int
    created_at_ms: int
    updated_at_ms: int
    def __init__(self, name: _Optional[str] = ..., settings: _Optional[_Union[WebhookSettings, _Mapping]] = ..., path: _Optional[str] = ..., url: _Optional[str] = ..., secret: _Optional[str] = ..., previous_secret_until_ms: _Optional[int] = ..., revision: _Optional[int] = ..., created_at_ms: _Optional[int] = ..., updated_at_ms: _Optional[int] = ...) -> None: ...

class CreateWebhookRequest(_message.Message):
    __slots__ = ("name", "settings", "secret", "dry_run")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    name: str
    settings: WebhookSettings
    secret: str
    dry_run: bool
    def __init__(self, name: _Optional[str] = ..., settings: _Optional[_Union[WebhookSettings, _Mapping]] = ..., secret: _Optional[str] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class ListWebhooksRequest(_message.Message):
    __slots__ = ("workflow",)
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    workflow: str
    def __init__(self, workflow: _Optional[str] = ...) -> None: ...

class ListWebhooksResponse(_message.Message):
    __slots__ = ("webhooks",)
    WEBHOOKS_FIELD_NUMBER: _ClassVar[int]
    webhooks: _containers.RepeatedCompositeFieldContainer[Webhook]
    def __init__(self, webhooks: _Optional[_Iterable[_Union[Webhook, _Mapping]]] = ...) -> None: ...

class GetWebhookRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class UpdateWebhookRequest(_message.Message):
    __slots__ = ("name", "settings", "revision", "dry_run")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SETTINGS_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    DRY_RUN_FIELD_NUMBER: _ClassVar[int]
    name: str
    settings: WebhookSettings
    revision: int
    dry_run: bool
    def __init__(self, name: _Optional[str] = ..., settings: _Optional[_Union[WebhookSettings, _Mapping]] = ..., revision: _Optional[int] = ..., dry_run: _Optional[bool] = ...) -> None: ...

class RotateWebhookSecretRequest(_message.Message):
    __slots__ = ("name", "secret", "grace_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SECRET_FIELD_NUMBER: _ClassVar[int]
    GRACE_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    secret: str
    grace_ms: int
    def __init__(self, name: _Optional[str] = ..., secret: _Optional[str] = ..., grace_ms: _Optional[int] = ...) -> None: ...

class DeleteWebhookRequest(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class DeleteWebhookResponse(_message.Message):
    __slots__ = ("name",)
    NAME_FIELD_NUMBER: _ClassVar[int]
    name: str
    def __init__(self, name: _Optional[str] = ...) -> None: ...

class ListWebhookDeliveriesRequest(_message.Message):
    __slots__ = ("name", "limit")
    NAME_FIELD_NUMBER: _ClassVar[int]
    LIMIT_FIELD_NUMBER: _ClassVar[int]
    name: str
    limit: int
    def __init__(self, name: _Optional[str] = ..., limit: _Optional[int] = ...) -> None: ...

class ListWebhookDeliveriesResponse(_message.Message):
    __slots__ = ("deliveries",)
    DELIVERIES_FIELD_NUMBER: _ClassVar[int]
    deliveries: _containers.RepeatedCompositeFieldContainer[WebhookDelivery]
    def __init__(self, deliveries: _Optional[_Iterable[_Union[WebhookDelivery, _Mapping]]] = ...) -> None: ...

class WebhookDelivery(_message.Message):
    __slots__ = ("received_at_ms", "outcome", "delivery_id", "execution_id", "key", "error_code", "error_message")
    RECEIVED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    OUTCOME_FIELD_NUMBER: _ClassVar[int]
    DELIVERY_ID_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    received_at_ms: int
    outcome: str
    delivery_id: str
    execution_id: str
    key: str
    error_code: str
    error_message: str
    def __init__(self, received_at_ms: _Optional[int] = ..., outcome: _Optional[str] = ..., delivery_id: _Optional[str] = ..., execution_id: _Optional[str] = ..., key: _Optional[str] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ...) -> None: ...

class ForecastChange(_message.Message):
    __slots__ = ("execution_id", "change", "units", "units_omitted")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    UNITS_FIELD_NUMBER: _ClassVar[int]
    UNITS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    change: str
    units: _containers.RepeatedScalarFieldContainer[str]
    units_omitted: int
    def __init__(self, execution_id: _Optional[str] = ..., change: _Optional[str] = ..., units: _Optional[_Iterable[str]] = ..., units_omitted: _Optional[int] = ...) -> None: ...

class GetEffectsRequest(_message.Message):
    __slots__ = ("execution_id", "open_only")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    OPEN_ONLY_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    open_only: bool
    def __init__(self, execution_id: _Optional[str] = ..., open_only: _Optional[bool] = ...) -> None: ...

class GetEffectsResponse(_message.Message):
    __slots__ = ("ledgers", "truncated", "unavailable_execution_ids")
    LEDGERS_FIELD_NUMBER: _ClassVar[int]
    TRUNCATED_FIELD_NUMBER: _ClassVar[int]
    UNAVAILABLE_EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    ledgers: _containers.RepeatedCompositeFieldContainer[RunLedger]
    truncated: bool
    unavailable_execution_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, ledgers: _Optional[_Iterable[_Union[RunLedger, _Mapping]]] = ..., truncated: _Optional[bool] = ..., unavailable_execution_ids: _Optional[_Iterable[str]] = ...) -> None: ...

class RunLedger(_message.Message):
    __slots__ = ("execution_id", "run", "workflow", "status", "parent_execution_id", "parent_unit", "effects", "effects_omitted", "signals", "signals_omitted", "open_items", "closed_items", "items_omitted")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    PARENT_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    PARENT_UNIT_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_FIELD_NUMBER: _ClassVar[int]
    EFFECTS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_FIELD_NUMBER: _ClassVar[int]
    SIGNALS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    OPEN_ITEMS_FIELD_NUMBER: _ClassVar[int]
    CLOSED_ITEMS_FIELD_NUMBER: _ClassVar[int]
    ITEMS_OMITTED_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    run: int
    workflow: str
    status: str
    parent_execution_id: str
    parent_unit: str
    effects: _containers.RepeatedCompositeFieldContainer[LedgerEffect]
    effects_omitted: int
    signals: _containers.RepeatedCompositeFieldContainer[LedgerSignal]
    signals_omitted: int
    open_items: _containers.RepeatedCompositeFieldContainer[LedgerItem]
    closed_items: _containers.RepeatedCompositeFieldContainer[LedgerItem]
    items_omitted: int
    def __init__(self, execution_id: _Optional[str] = ..., run: _Optional[int] = ..., workflow: _Optional[str] = ..., status: _Optional[str] = ..., parent_execution_id: _Optional[str] = ..., parent_unit: _Optional[str] = ..., effects: _Optional[_Iterable[_Union[LedgerEffect, _Mapping]]] = ..., effects_omitted: _Optional[int] = ..., signals: _Optional[_Iterable[_Union[LedgerSignal, _Mapping]]] = ..., signals_omitted: _Optional[int] = ..., open_items: _Optional[_Iterable[_Union[LedgerItem, _Mapping]]] = ..., closed_items: _Optional[_Iterable[_Union[LedgerItem, _Mapping]]] = ..., items_omitted: _Optional[int] = ...) -> None: ...

class LedgerEffect(_message.Message):
    __slots__ = ("unit", "kind", "idempotency_key", "state", "task_name", "execution_ids", "owner_execution_id", "updated_at_ms")
    UNIT_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_IDS_FIELD_NUMBER: _ClassVar[int]
    OWNER_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    UPDATED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    unit: str
    kind: str
    idempotency_key: str
    state: str
    task_name: str
    execution_ids: _containers.RepeatedScalarFieldContainer[str]
    owner_execution_id: str
    updated_at_ms: int
    def __init__(self, unit: _Optional[str] = ..., kind: _Optional[str] = ..., idempotency_key: _Optional[str] = ..., state: _Optional[str] = ..., task_name: _Optional[str] = ..., execution_ids: _Optional[_Iterable[str]] = ..., owner_execution_id: _Optional[str] = ..., updated_at_ms: _Optional[int] = ...) -> None: ...

class LedgerSignal(_message.Message):
    __slots__ = ("seq", "name", "state", "unit", "received_at_ms")
    SEQ_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    RECEIVED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    seq: int
    name: str
    state: str
    unit: str
    received_at_ms: int
    def __init__(self, seq: _Optional[int] = ..., name: _Optional[str] = ..., state: _Optional[str] = ..., unit: _Optional[str] = ..., received_at_ms: _Optional[int] = ...) -> None: ...

class LedgerItem(_message.Message):
    __slots__ = ("id", "kind", "unit", "message", "since_ms", "state", "reason", "settled_by", "settled_at_ms", "owner_execution_id")
    ID_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    UNIT_FIELD_NUMBER: _ClassVar[int]
    MESSAGE_FIELD_NUMBER: _ClassVar[int]
    SINCE_MS_FIELD_NUMBER: _ClassVar[int]
    STATE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    SETTLED_BY_FIELD_NUMBER: _ClassVar[int]
    SETTLED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    OWNER_EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    id: str
    kind: str
    unit: str
    message: str
    since_ms: int
    state: str
    reason: str
    settled_by: str
    settled_at_ms: int
    owner_execution_id: str
    def __init__(self, id: _Optional[str] = ..., kind: _Optional[str] = ..., unit: _Optional[str] = ..., message: _Optional[str] = ..., since_ms: _Optional[int] = ..., state: _Optional[str] = ..., reason: _Optional[str] = ..., settled_by: _Optional[str] = ..., settled_at_ms: _Optional[int] = ..., owner_execution_id: _Optional[str] = ...) -> None: ...

class RetainExecutionRequest(_message.Message):
    __slots__ = ("execution_id", "for_ms")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    FOR_MS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    for_ms: int
    def __init__(self, execution_id: _Optional[str] = ..., for_ms: _Optional[int] = ...) -> None: ...

class RetainExecutionResponse(_message.Message):
    __slots__ = ("execution_id", "retained_until_ms")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RETAINED_UNTIL_MS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    retained_until_ms: int
    def __init__(self, execution_id: _Optional[str] = ..., retained_until_ms: _Optional[int] = ...) -> None: ...

class SettleItemsRequest(_message.Message):
    __slots__ = ("execution_id", "item_ids", "reason", "has_item_ids")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    ITEM_IDS_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    HAS_ITEM_IDS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    item_ids: _containers.RepeatedScalarFieldContainer[str]
    reason: str
    has_item_ids: bool
    def __init__(self, execution_id: _Optional[str] = ..., item_ids: _Optional[_Iterable[str]] = ..., reason: _Optional[str] = ..., has_item_ids: _Optional[bool] = ...) -> None: ...

class SettleItemsResponse(_message.Message):
    __slots__ = ("execution_id", "item_ids")
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    ITEM_IDS_FIELD_NUMBER: _ClassVar[int]
    execution_id: str
    item_ids: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, execution_id: _Optional[str] = ..., item_ids: _Optional[_Iterable[str]] = ...) -> None: ...
