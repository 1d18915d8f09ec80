from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class TaskContract(_message.Message):
    __slots__ = ("task_name", "contract_version")
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_VERSION_FIELD_NUMBER: _ClassVar[int]
    task_name: str
    contract_version: str
    def __init__(self, task_name: _Optional[str] = ..., contract_version: _Optional[str] = ...) -> None: ...

class RegisterRequest(_message.Message):
    __slots__ = ("worker_id", "runtime", "sdk", "contracts", "slots", "tokens", "worker_session_id")
    WORKER_ID_FIELD_NUMBER: _ClassVar[int]
    RUNTIME_FIELD_NUMBER: _ClassVar[int]
    SDK_FIELD_NUMBER: _ClassVar[int]
    CONTRACTS_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    worker_id: str
    runtime: str
    sdk: str
    contracts: _containers.RepeatedCompositeFieldContainer[TaskContract]
    slots: int
    tokens: _containers.RepeatedScalarFieldContainer[str]
    worker_session_id: str
    def __init__(self, worker_id: _Optional[str] = ..., runtime: _Optional[str] = ..., sdk: _Optional[str] = ..., contracts: _Optional[_Iterable[_Union[TaskContract, _Mapping]]] = ..., slots: _Optional[int] = ..., tokens: _Optional[_Iterable[str]] = ..., worker_session_id: _Optional[str] = ...) -> None: ...

class RegisterResponse(_message.Message):
    __slots__ = ("accepted", "worker_session_id", "heartbeat_interval_ms", "session_timeout_ms", "warnings", "max_message_bytes", "max_payload_bytes")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    SESSION_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    MAX_MESSAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
    MAX_PAYLOAD_BYTES_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    worker_session_id: str
    heartbeat_interval_ms: int
    session_timeout_ms: int
    warnings: _containers.RepeatedScalarFieldContainer[str]
    max_message_bytes: int
    max_payload_bytes: int
    def __init__(self, accepted: _Optional[bool] = ..., worker_session_id: _Optional[str] = ..., heartbeat_interval_ms: _Optional[int] = ..., session_timeout_ms: _Optional[int] = ..., warnings: _Optional[_Iterable[str]] = ..., max_message_bytes: _Optional[int] = ..., max_payload_bytes: _Optional[int] = ...) -> None: ...

class Tokens(_message.Message):
    __slots__ = ("tokens",)
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    tokens: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, tokens: _Optional[_Iterable[str]] = ...) -> None: ...

class HeartbeatRequest(_message.Message):
    __slots__ = ("worker_session_id", "tokens")
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    worker_session_id: str
    tokens: Tokens
    def __init__(self, worker_session_id: _Optional[str] = ..., tokens: _Optional[_Union[Tokens, _Mapping]] = ...) -> None: ...

class HeartbeatResponse(_message.Message):
    __slots__ = ("accepted", "cancel", "warning")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    cancel: _containers.RepeatedScalarFieldContainer[str]
    warning: str
    def __init__(self, accepted: _Optional[bool] = ..., cancel: _Optional[_Iterable[str]] = ..., warning: _Optional[str] = ...) -> None: ...

class PollRequest(_message.Message):
    __slots__ = ("worker_session_id", "wait_ms", "max_tasks")
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_TASKS_FIELD_NUMBER: _ClassVar[int]
    worker_session_id: str
    wait_ms: int
    max_tasks: int
    def __init__(self, worker_session_id: _Optional[str] = ..., wait_ms: _Optional[int] = ..., max_tasks: _Optional[int] = ...) -> None: ...

class PollResponse(_message.Message):
    __slots__ = ("tasks", "warning")
    TASKS_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    tasks: _containers.RepeatedCompositeFieldContainer[Task]
    warning: str
    def __init__(self, tasks: _Optional[_Iterable[_Union[Task, _Mapping]]] = ..., warning: _Optional[str] = ...) -> None: ...

class Task(_message.Message):
    __slots__ = ("token", "execution_id", "run", "workflow", "workflow_version", "step_id", "task_name", "contract_version", "input", "idempotency_key", "attempt", "redelivery", "deadline_ms", "timeout_ms", "heartbeat_timeout_ms", "last_heartbeat_details", "traceparent")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    EXECUTION_ID_FIELD_NUMBER: _ClassVar[int]
    RUN_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_FIELD_NUMBER: _ClassVar[int]
    WORKFLOW_VERSION_FIELD_NUMBER: _ClassVar[int]
    STEP_ID_FIELD_NUMBER: _ClassVar[int]
    TASK_NAME_FIELD_NUMBER: _ClassVar[int]
    CONTRACT_VERSION_FIELD_NUMBER: _ClassVar[int]
    INPUT_FIELD_NUMBER: _ClassVar[int]
    IDEMPOTENCY_KEY_FIELD_NUMBER: _ClassVar[int]
    ATTEMPT_FIELD_NUMBER: _ClassVar[int]
    REDELIVERY_FIELD_NUMBER: _ClassVar[int]
    DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    LAST_HEARTBEAT_DETAILS_FIELD_NUMBER: _ClassVar[int]
    TRACEPARENT_FIELD_NUMBER: _ClassVar[int]
    token: str
    execution_id: str
    run: int
    workflow: str
    workflow_version: str
    step_id: str
    task_name: str
    contract_version: str
    input: bytes
    idempotency_key: str
    attempt: int
    redelivery: bool
    deadline_ms: int
    timeout_ms: int
    heartbeat_timeout_ms: int
    last_heartbeat_details: bytes
    traceparent: str
    def __init__(self, token: _Optional[str] = ..., execution_id: _Optional[str] = ..., run: _Optional[int] = ..., workflow: _Optional[str] = ..., workflow_version: _Optional[str] = ..., step_id: _Optional[str] = ..., task_name: _Optional[str] = ..., contract_version: _Optional[str] = ..., input: _Optional[bytes] = ..., idempotency_key: _Optional[str] = ..., attempt: _Optional[int] = ..., redelivery: _Optional[bool] = ..., deadline_ms: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., heartbeat_timeout_ms: _Optional[int] = ..., last_heartbeat_details: _Optional[bytes] = ..., traceparent: _Optional[str] = ...) -> None: ...

class CompleteRequest(_message.Message):
    __slots__ = ("token", "output", "worker_session_id", "free_slots")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    FREE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    token: str
    output: bytes
    worker_session_id: str
    free_slots: int
    def __init__(self, token: _Optional[str] = ..., output: _Optional[bytes] = ..., worker_session_id: _Optional[str] = ..., free_slots: _Optional[int] = ...) -> None: ...

class FailRequest(_message.Message):
    __slots__ = ("token", "error_code", "error_message", "retryable", "unknown", "details", "worker_session_id", "free_slots", "retry_after_ms")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    RETRYABLE_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    FREE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    RETRY_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    token: str
    error_code: str
    error_message: str
    retryable: bool
    unknown: bool
    details: bytes
    worker_session_id: str
    free_slots: int
    retry_after_ms: int
    def __init__(self, token: _Optional[str] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., retryable: _Optional[bool] = ..., unknown: _Optional[bool] = ..., details: _Optional[bytes] = ..., worker_session_id: _Optional[str] = ..., free_slots: _Optional[int] = ..., retry_after_ms: _Optional[int] = ...) -> None: ...

class ResultResponse(_message.Message):
    __slots__ = ("accepted", "reason", "tasks")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    reason: str
    tasks: _containers.RepeatedCompositeFieldContainer[Task]
    def __init__(self, accepted: _Optional[bool] = ..., reason: _Optional[str] = ..., tasks: _Optional[_Iterable[_Union[Task, _Mapping]]] = ...) -> None: ...

class TaskHeartbeatRequest(_message.Message):
    __slots__ = ("token", "details")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    token: str
    details: bytes
    def __init__(self, token: _Optional[str] = ..., details: _Optional[bytes] = ...) -> None: ...

class TaskHeartbeatResponse(_message.Message):
    __slots__ = ("accepted", "cancel")
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    cancel: bool
    def __init__(self, accepted: _Optional[bool] = ..., cancel: _Optional[bool] = ...) -> None: ...

class UnregisterRequest(_message.Message):
    __slots__ = ("worker_session_id",)
    WORKER_SESSION_ID_FIELD_NUMBER: _ClassVar[int]
    worker_session_id: str
    def __init__(self, worker_session_id: _Optional[str] = ...) -> None: ...

class UnregisterResponse(_message.Message):
    __slots__ = ("accepted",)
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    accepted: bool
    def __init__(self, accepted: _Optional[bool] = ...) -> None: ...

class WorkerMessage(_message.Message):
    __slots__ = ("hello", "slots", "receipts", "results", "heartbeat", "task_heartbeats", "function_updates")
    HELLO_FIELD_NUMBER: _ClassVar[int]
    SLOTS_FIELD_NUMBER: _ClassVar[int]
    RECEIPTS_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    TASK_HEARTBEATS_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_UPDATES_FIELD_NUMBER: _ClassVar[int]
    hello: RegisterRequest
    slots: int
    receipts: _containers.RepeatedScalarFieldContainer[str]
    results: _containers.RepeatedCompositeFieldContainer[Result]
    heartbeat: Tokens
    task_heartbeats: _containers.RepeatedCompositeFieldContainer[TaskHeartbeatRequest]
    function_updates: _containers.RepeatedCompositeFieldContainer[UpdateFunctionRequest]
    def __init__(self, hello: _Optional[_Union[RegisterRequest, _Mapping]] = ..., slots: _Optional[int] = ..., receipts: _Optional[_Iterable[str]] = ..., results: _Optional[_Iterable[_Union[Result, _Mapping]]] = ..., heartbeat: _Optional[_Union[Tokens, _Mapping]] = ..., task_heartbeats: _Optional[_Iterable[_Union[TaskHeartbeatRequest, _Mapping]]] = ..., function_updates: _Optional[_Iterable[_Union[UpdateFunctionRequest, _Mapping]]] = ...) -> None: ...

class Result(_message.Message):
    __slots__ = ("complete", "fail", "defer")
    COMPLETE_FIELD_NUMBER: _ClassVar[int]
    FAIL_FIELD_NUMBER: _ClassVar[int]
    DEFER_FIELD_NUMBER: _ClassVar[int]
    complete: CompleteRequest
    fail: FailRequest
    defer: DeferRequest
    def __init__(self, complete: _Optional[_Union[CompleteRequest, _Mapping]] = ..., fail: _Optional[_Union[FailRequest, _Mapping]] = ..., defer: _Optional[_Union[DeferRequest, _Mapping]] = ...) -> None: ...

class NodeMessage(_message.Message):
    __slots__ = ("welcome", "tasks", "cancel", "acks", "drain", "warning", "function_responses")
    WELCOME_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    FUNCTION_RESPONSES_FIELD_NUMBER: _ClassVar[int]
    welcome: RegisterResponse
    tasks: _containers.RepeatedCompositeFieldContainer[Task]
    cancel: _containers.RepeatedScalarFieldContainer[str]
    acks: _containers.RepeatedCompositeFieldContainer[Ack]
    drain: bool
    warning: str
    function_responses: _containers.RepeatedCompositeFieldContainer[UpdateFunctionResponse]
    def __init__(self, welcome: _Optional[_Union[RegisterResponse, _Mapping]] = ..., tasks: _Optional[_Iterable[_Union[Task, _Mapping]]] = ..., cancel: _Optional[_Iterable[str]] = ..., acks: _Optional[_Iterable[_Union[Ack, _Mapping]]] = ..., drain: _Optional[bool] = ..., warning: _Optional[str] = ..., function_responses: _Optional[_Iterable[_Union[UpdateFunctionResponse, _Mapping]]] = ...) -> None: ...

class Ack(_message.Message):
    __slots__ = ("token", "accepted", "reason", "error_code")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ACCEPTED_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    token: str
    accepted: bool
    reason: str
    error_code: str
    def __init__(self, token: _Optional[str] = ..., accepted: _Optional[bool] = ..., reason: _Optional[str] = ..., error_code: _Optional[str] = ...) -> None: ...

class CreateCompletionTokenRequest(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class CreateCompletionTokenResponse(_message.Message):
    __slots__ = ("completion_token",)
    COMPLETION_TOKEN_FIELD_NUMBER: _ClassVar[int]
    completion_token: str
    def __init__(self, completion_token: _Optional[str] = ...) -> None: ...

class DeferRequest(_message.Message):
    __slots__ = ("token",)
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    token: str
    def __init__(self, token: _Optional[str] = ...) -> None: ...

class UpdateFunctionRequest(_message.Message):
    __slots__ = ("token", "request_id", "entries", "cursor", "free_slots", "only", "wait_ms", "journal_after", "build_id", "has_more_entries")
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    FREE_SLOTS_FIELD_NUMBER: _ClassVar[int]
    ONLY_FIELD_NUMBER: _ClassVar[int]
    WAIT_MS_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_AFTER_FIELD_NUMBER: _ClassVar[int]
    BUILD_ID_FIELD_NUMBER: _ClassVar[int]
    HAS_MORE_ENTRIES_FIELD_NUMBER: _ClassVar[int]
    token: str
    request_id: int
    entries: _containers.RepeatedCompositeFieldContainer[FunctionEntry]
    cursor: int
    free_slots: int
    only: _containers.RepeatedScalarFieldContainer[str]
    wait_ms: int
    journal_after: str
    build_id: str
    has_more_entries: bool
    def __init__(self, token: _Optional[str] = ..., request_id: _Optional[int] = ..., entries: _Optional[_Iterable[_Union[FunctionEntry, _Mapping]]] = ..., cursor: _Optional[int] = ..., free_slots: _Optional[int] = ..., only: _Optional[_Iterable[str]] = ..., wait_ms: _Optional[int] = ..., journal_after: _Optional[str] = ..., build_id: _Optional[str] = ..., has_more_entries: _Optional[bool] = ...) -> None: ...

class FunctionEntry(_message.Message):
    __slots__ = ("action", "step", "spec", "payload", "token", "error_code", "error_message", "cause", "seen", "label")
    ACTION_FIELD_NUMBER: _ClassVar[int]
    STEP_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    CAUSE_FIELD_NUMBER: _ClassVar[int]
    SEEN_FIELD_NUMBER: _ClassVar[int]
    LABEL_FIELD_NUMBER: _ClassVar[int]
    action: str
    step: str
    spec: bytes
    payload: bytes
    token: str
    error_code: str
    error_message: str
    cause: str
    seen: int
    label: str
    def __init__(self, action: _Optional[str] = ..., step: _Optional[str] = ..., spec: _Optional[bytes] = ..., payload: _Optional[bytes] = ..., token: _Optional[str] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., cause: _Optional[str] = ..., seen: _Optional[int] = ..., label: _Optional[str] = ...) -> None: ...

class UpdateFunctionResponse(_message.Message):
    __slots__ = ("request_id", "applied", "ended", "steps", "cursor", "tasks", "has_ready_steps", "journal_after", "error_code", "error_message", "is_sampled")
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    APPLIED_FIELD_NUMBER: _ClassVar[int]
    ENDED_FIELD_NUMBER: _ClassVar[int]
    STEPS_FIELD_NUMBER: _ClassVar[int]
    CURSOR_FIELD_NUMBER: _ClassVar[int]
    TASKS_FIELD_NUMBER: _ClassVar[int]
    HAS_READY_STEPS_FIELD_NUMBER: _ClassVar[int]
    JOURNAL_AFTER_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    IS_SAMPLED_FIELD_NUMBER: _ClassVar[int]
    request_id: int
    applied: int
    ended: bool
    steps: _containers.RepeatedCompositeFieldContainer[FunctionStep]
    cursor: int
    tasks: _containers.RepeatedCompositeFieldContainer[Task]
    has_ready_steps: bool
    journal_after: str
    error_code: str
    error_message: str
    is_sampled: bool
    def __init__(self, request_id: _Optional[int] = ..., applied: _Optional[int] = ..., ended: _Optional[bool] = ..., steps: _Optional[_Iterable[_Union[FunctionStep, _Mapping]]] = ..., cursor: _Optional[int] = ..., tasks: _Optional[_Iterable[_Union[Task, _Mapping]]] = ..., has_ready_steps: _Optional[bool] = ..., journal_after: _Optional[str] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., is_sampled: _Optional[bool] = ...) -> None: ...

class FunctionStep(_message.Message):
    __slots__ = ("step", "spec", "seq", "finished_at_ms", "payload", "error_code", "error_message", "unknown", "is_revocable")
    STEP_FIELD_NUMBER: _ClassVar[int]
    SPEC_FIELD_NUMBER: _ClassVar[int]
    SEQ_FIELD_NUMBER: _ClassVar[int]
    FINISHED_AT_MS_FIELD_NUMBER: _ClassVar[int]
    PAYLOAD_FIELD_NUMBER: _ClassVar[int]
    ERROR_CODE_FIELD_NUMBER: _ClassVar[int]
    ERROR_MESSAGE_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN_FIELD_NUMBER: _ClassVar[int]
    IS_REVOCABLE_FIELD_NUMBER: _ClassVar[int]
    step: str
    spec: bytes
    seq: int
    finished_at_ms: int
    payload: bytes
    error_code: str
    error_message: str
    unknown: bool
    is_revocable: bool
    def __init__(self, step: _Optional[str] = ..., spec: _Optional[bytes] = ..., seq: _Optional[int] = ..., finished_at_ms: _Optional[int] = ..., payload: _Optional[bytes] = ..., error_code: _Optional[str] = ..., error_message: _Optional[str] = ..., unknown: _Optional[bool] = ..., is_revocable: _Optional[bool] = ...) -> None: ...
