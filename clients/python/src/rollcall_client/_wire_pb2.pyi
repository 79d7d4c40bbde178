from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    STATUS_UNSPECIFIED: _ClassVar[Status]
    STARTING: _ClassVar[Status]
    HEALTHY: _ClassVar[Status]
    UNHEALTHY: _ClassVar[Status]
    DRAINING: _ClassVar[Status]

class CheckStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    CHECK_STATUS_UNSPECIFIED: _ClassVar[CheckStatus]
    PASSING: _ClassVar[CheckStatus]
    WARNING: _ClassVar[CheckStatus]
    CRITICAL: _ClassVar[CheckStatus]

class Consistency(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    LINEARIZABLE: _ClassVar[Consistency]
    BOUNDED: _ClassVar[Consistency]
    STALE: _ClassVar[Consistency]
STATUS_UNSPECIFIED: Status
STARTING: Status
HEALTHY: Status
UNHEALTHY: Status
DRAINING: Status
CHECK_STATUS_UNSPECIFIED: CheckStatus
PASSING: CheckStatus
WARNING: CheckStatus
CRITICAL: CheckStatus
LINEARIZABLE: Consistency
BOUNDED: Consistency
STALE: Consistency

class Instance(_message.Message):
    __slots__ = ("namespace", "service_name", "instance_id", "host", "port", "status", "metadata", "tags", "version", "region", "zone", "weight", "ports", "checks", "ttl_ms", "generation", "revision", "maintenance", "lifecycle", "copy_of", "condition", "subset")
    class Lifecycle(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNSPECIFIED: _ClassVar[Instance.Lifecycle]
        SERVING: _ClassVar[Instance.Lifecycle]
        STARTING: _ClassVar[Instance.Lifecycle]
        DRAINING: _ClassVar[Instance.Lifecycle]
    UNSPECIFIED: Instance.Lifecycle
    SERVING: Instance.Lifecycle
    STARTING: Instance.Lifecycle
    DRAINING: Instance.Lifecycle
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class PortsEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SERVICE_NAME_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    CHECKS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_FIELD_NUMBER: _ClassVar[int]
    LIFECYCLE_FIELD_NUMBER: _ClassVar[int]
    COPY_OF_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    SUBSET_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    service_name: str
    instance_id: str
    host: str
    port: int
    status: Status
    metadata: _containers.ScalarMap[str, str]
    tags: _containers.RepeatedScalarFieldContainer[str]
    version: str
    region: str
    zone: str
    weight: int
    ports: _containers.ScalarMap[str, int]
    checks: _containers.RepeatedCompositeFieldContainer[HealthCheck]
    ttl_ms: int
    generation: int
    revision: int
    maintenance: bool
    lifecycle: Instance.Lifecycle
    copy_of: str
    condition: str
    subset: str
    def __init__(self, namespace: _Optional[str] = ..., service_name: _Optional[str] = ..., instance_id: _Optional[str] = ..., host: _Optional[str] = ..., port: _Optional[int] = ..., status: _Optional[_Union[Status, str]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., tags: _Optional[_Iterable[str]] = ..., version: _Optional[str] = ..., region: _Optional[str] = ..., zone: _Optional[str] = ..., weight: _Optional[int] = ..., ports: _Optional[_Mapping[str, int]] = ..., checks: _Optional[_Iterable[_Union[HealthCheck, _Mapping]]] = ..., ttl_ms: _Optional[int] = ..., generation: _Optional[int] = ..., revision: _Optional[int] = ..., maintenance: _Optional[bool] = ..., lifecycle: _Optional[_Union[Instance.Lifecycle, str]] = ..., copy_of: _Optional[str] = ..., condition: _Optional[str] = ..., subset: _Optional[str] = ...) -> None: ...

class HealthCheck(_message.Message):
    __slots__ = ("name", "http", "tcp", "grpc", "reported", "interval_ms", "timeout_ms", "failures_to_unhealthy", "successes_to_healthy", "initial_status", "address", "deregister_after_ms")
    NAME_FIELD_NUMBER: _ClassVar[int]
    HTTP_FIELD_NUMBER: _ClassVar[int]
    TCP_FIELD_NUMBER: _ClassVar[int]
    GRPC_FIELD_NUMBER: _ClassVar[int]
    REPORTED_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_TO_UNHEALTHY_FIELD_NUMBER: _ClassVar[int]
    SUCCESSES_TO_HEALTHY_FIELD_NUMBER: _ClassVar[int]
    INITIAL_STATUS_FIELD_NUMBER: _ClassVar[int]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    DEREGISTER_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    name: str
    http: HttpCheck
    tcp: TcpCheck
    grpc: GrpcCheck
    reported: ReportedCheck
    interval_ms: int
    timeout_ms: int
    failures_to_unhealthy: int
    successes_to_healthy: int
    initial_status: CheckStatus
    address: str
    deregister_after_ms: int
    def __init__(self, name: _Optional[str] = ..., http: _Optional[_Union[HttpCheck, _Mapping]] = ..., tcp: _Optional[_Union[TcpCheck, _Mapping]] = ..., grpc: _Optional[_Union[GrpcCheck, _Mapping]] = ..., reported: _Optional[_Union[ReportedCheck, _Mapping]] = ..., interval_ms: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., failures_to_unhealthy: _Optional[int] = ..., successes_to_healthy: _Optional[int] = ..., initial_status: _Optional[_Union[CheckStatus, str]] = ..., address: _Optional[str] = ..., deregister_after_ms: _Optional[int] = ...) -> None: ...

class HttpCheck(_message.Message):
    __slots__ = ("path", "port", "method", "headers", "tls", "host", "expected_statuses", "body_contains", "tls_verify", "tls_ca", "tls_server_name", "body", "max_redirects", "warning_statuses", "failure_body_bytes")
    class HeadersEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    PATH_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    TLS_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_STATUSES_FIELD_NUMBER: _ClassVar[int]
    BODY_CONTAINS_FIELD_NUMBER: _ClassVar[int]
    TLS_VERIFY_FIELD_NUMBER: _ClassVar[int]
    TLS_CA_FIELD_NUMBER: _ClassVar[int]
    TLS_SERVER_NAME_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    MAX_REDIRECTS_FIELD_NUMBER: _ClassVar[int]
    WARNING_STATUSES_FIELD_NUMBER: _ClassVar[int]
    FAILURE_BODY_BYTES_FIELD_NUMBER: _ClassVar[int]
    path: str
    port: int
    method: str
    headers: _containers.ScalarMap[str, str]
    tls: bool
    host: str
    expected_statuses: str
    body_contains: str
    tls_verify: bool
    tls_ca: str
    tls_server_name: str
    body: str
    max_redirects: int
    warning_statuses: str
    failure_body_bytes: int
    def __init__(self, path: _Optional[str] = ..., port: _Optional[int] = ..., method: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., tls: _Optional[bool] = ..., host: _Optional[str] = ..., expected_statuses: _Optional[str] = ..., body_contains: _Optional[str] = ..., tls_verify: _Optional[bool] = ..., tls_ca: _Optional[str] = ..., tls_server_name: _Optional[str] = ..., body: _Optional[str] = ..., max_redirects: _Optional[int] = ..., warning_statuses: _Optional[str] = ..., failure_body_bytes: _Optional[int] = ...) -> None: ...

class TcpCheck(_message.Message):
    __slots__ = ("port",)
    PORT_FIELD_NUMBER: _ClassVar[int]
    port: int
    def __init__(self, port: _Optional[int] = ...) -> None: ...

class GrpcCheck(_message.Message):
    __slots__ = ("port", "service", "tls", "tls_verify", "tls_ca", "tls_server_name")
    PORT_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    TLS_FIELD_NUMBER: _ClassVar[int]
    TLS_VERIFY_FIELD_NUMBER: _ClassVar[int]
    TLS_CA_FIELD_NUMBER: _ClassVar[int]
    TLS_SERVER_NAME_FIELD_NUMBER: _ClassVar[int]
    port: int
    service: str
    tls: bool
    tls_verify: bool
    tls_ca: str
    tls_server_name: str
    def __init__(self, port: _Optional[int] = ..., service: _Optional[str] = ..., tls: _Optional[bool] = ..., tls_verify: _Optional[bool] = ..., tls_ca: _Optional[str] = ..., tls_server_name: _Optional[str] = ...) -> None: ...

class ReportedCheck(_message.Message):
    __slots__ = ("ttl_ms",)
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    ttl_ms: int
    def __init__(self, ttl_ms: _Optional[int] = ...) -> None: ...

class ReportCheckRequest(_message.Message):
    __slots__ = ("namespace", "instance_id", "generation", "check", "status", "output")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    CHECK_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    instance_id: str
    generation: int
    check: str
    status: CheckStatus
    output: str
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., check: _Optional[str] = ..., status: _Optional[_Union[CheckStatus, str]] = ..., output: _Optional[str] = ...) -> None: ...

class ReportCheckResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    def __init__(self, revision: _Optional[int] = ...) -> None: ...

class RegisterRequest(_message.Message):
    __slots__ = ("instance", "request_id", "self_registered")
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    SELF_REGISTERED_FIELD_NUMBER: _ClassVar[int]
    instance: Instance
    request_id: str
    self_registered: bool
    def __init__(self, instance: _Optional[_Union[Instance, _Mapping]] = ..., request_id: _Optional[str] = ..., self_registered: _Optional[bool] = ...) -> None: ...

class RegisterResponse(_message.Message):
    __slots__ = ("generation", "heartbeat_interval_ms")
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    generation: int
    heartbeat_interval_ms: int
    def __init__(self, generation: _Optional[int] = ..., heartbeat_interval_ms: _Optional[int] = ...) -> None: ...

class DeregisterRequest(_message.Message):
    __slots__ = ("namespace", "instance_id", "generation", "request_id", "drain")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    instance_id: str
    generation: int
    request_id: str
    drain: Drain
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., request_id: _Optional[str] = ..., drain: _Optional[_Union[Drain, _Mapping]] = ...) -> None: ...

class Drain(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DeregisterResponse(_message.Message):
    __slots__ = ("watchers_pending", "blockers")
    WATCHERS_PENDING_FIELD_NUMBER: _ClassVar[int]
    BLOCKERS_FIELD_NUMBER: _ClassVar[int]
    watchers_pending: int
    blockers: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, watchers_pending: _Optional[int] = ..., blockers: _Optional[_Iterable[str]] = ...) -> None: ...

class HeartbeatRequest(_message.Message):
    __slots__ = ("beats",)
    BEATS_FIELD_NUMBER: _ClassVar[int]
    beats: _containers.RepeatedCompositeFieldContainer[Beat]
    def __init__(self, beats: _Optional[_Iterable[_Union[Beat, _Mapping]]] = ...) -> None: ...

class Beat(_message.Message):
    __slots__ = ("namespace", "instance_id", "generation", "self_registered")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    SELF_REGISTERED_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    instance_id: str
    generation: int
    self_registered: bool
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., self_registered: _Optional[bool] = ...) -> None: ...

class HeartbeatResponse(_message.Message):
    __slots__ = ("failures", "membership_index")
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIP_INDEX_FIELD_NUMBER: _ClassVar[int]
    failures: _containers.RepeatedCompositeFieldContainer[BeatFailure]
    membership_index: int
    def __init__(self, failures: _Optional[_Iterable[_Union[BeatFailure, _Mapping]]] = ..., membership_index: _Optional[int] = ...) -> None: ...

class BeatFailure(_message.Message):
    __slots__ = ("reason",)
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNSPECIFIED: _ClassVar[BeatFailure.Reason]
        UNKNOWN: _ClassVar[BeatFailure.Reason]
        FENCED: _ClassVar[BeatFailure.Reason]
    UNSPECIFIED: BeatFailure.Reason
    UNKNOWN: BeatFailure.Reason
    FENCED: BeatFailure.Reason
    REASON_FIELD_NUMBER: _ClassVar[int]
    reason: BeatFailure.Reason
    def __init__(self, reason: _Optional[_Union[BeatFailure.Reason, str]] = ...) -> None: ...

class SetStatusRequest(_message.Message):
    __slots__ = ("namespace", "instance_id", "generation", "status", "request_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    instance_id: str
    generation: int
    status: Status
    request_id: str
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., status: _Optional[_Union[Status, str]] = ..., request_id: _Optional[str] = ...) -> None: ...

class SetStatusResponse(_message.Message):
    __slots__ = ("revision",)
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    def __init__(self, revision: _Optional[int] = ...) -> None: ...

class GetInstanceRequest(_message.Message):
    __slots__ = ("namespace", "instance_id")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    instance_id: str
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ...) -> None: ...

class GetInstanceResponse(_message.Message):
    __slots__ = ("instance",)
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    instance: Instance
    def __init__(self, instance: _Optional[_Union[Instance, _Mapping]] = ...) -> None: ...

class ListServicesRequest(_message.Message):
    __slots__ = ("namespace", "page_token")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListServicesResponse(_message.Message):
    __slots__ = ("services", "next_page_token")
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    services: _containers.RepeatedCompositeFieldContainer[ServiceSummary]
    next_page_token: str
    def __init__(self, services: _Optional[_Iterable[_Union[ServiceSummary, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class ServiceSummary(_message.Message):
    __slots__ = ("service_name",)
    SERVICE_NAME_FIELD_NUMBER: _ClassVar[int]
    service_name: str
    def __init__(self, service_name: _Optional[str] = ...) -> None: ...

class HistoryRequest(_message.Message):
    __slots__ = ("namespace", "instance_id", "page_size")
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    instance_id: str
    page_size: int
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., page_size: _Optional[int] = ...) -> None: ...

class HistoryResponse(_message.Message):
    __slots__ = ("entries",)
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[HistoryEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[HistoryEntry, _Mapping]]] = ...) -> None: ...

class HistoryEntry(_message.Message):
    __slots__ = ("change",)
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    change: Change
    def __init__(self, change: _Optional[_Union[Change, _Mapping]] = ...) -> None: ...

class ReadOptions(_message.Message):
    __slots__ = ("consistency",)
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    consistency: Consistency
    def __init__(self, consistency: _Optional[_Union[Consistency, str]] = ...) -> None: ...

class Selector(_message.Message):
    __slots__ = ("namespace", "services", "healthy_only", "tags", "metadata", "zone", "region", "version")
    class MetadataEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    HEALTHY_ONLY_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    services: _containers.RepeatedScalarFieldContainer[str]
    healthy_only: bool
    tags: _containers.RepeatedScalarFieldContainer[str]
    metadata: _containers.ScalarMap[str, str]
    zone: str
    region: str
    version: str
    def __init__(self, namespace: _Optional[str] = ..., services: _Optional[_Iterable[str]] = ..., healthy_only: _Optional[bool] = ..., tags: _Optional[_Iterable[str]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., zone: _Optional[str] = ..., region: _Optional[str] = ..., version: _Optional[str] = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ("selector", "resume_token", "acknowledge", "read", "acknowledges", "partial", "progress_interval_ms", "require_read")
    SELECTOR_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGE_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGES_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_READ_FIELD_NUMBER: _ClassVar[int]
    selector: Selector
    resume_token: str
    acknowledge: int
    read: ReadOptions
    acknowledges: bool
    partial: PartialAcknowledgement
    progress_interval_ms: int
    require_read: bool
    def __init__(self, selector: _Optional[_Union[Selector, _Mapping]] = ..., resume_token: _Optional[str] = ..., acknowledge: _Optional[int] = ..., read: _Optional[_Union[ReadOptions, _Mapping]] = ..., acknowledges: _Optional[bool] = ..., partial: _Optional[_Union[PartialAcknowledgement, _Mapping]] = ..., progress_interval_ms: _Optional[int] = ..., require_read: _Optional[bool] = ...) -> None: ...

class PartialAcknowledgement(_message.Message):
    __slots__ = ("revision", "in_use")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    IN_USE_FIELD_NUMBER: _ClassVar[int]
    revision: int
    in_use: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revision: _Optional[int] = ..., in_use: _Optional[_Iterable[str]] = ...) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ("revision", "resume_token", "reset", "more", "changes", "age_ms", "membership_index", "call_policies", "unreadable_services")
    REVISION_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    RESET_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIP_INDEX_FIELD_NUMBER: _ClassVar[int]
    CALL_POLICIES_FIELD_NUMBER: _ClassVar[int]
    UNREADABLE_SERVICES_FIELD_NUMBER: _ClassVar[int]
    revision: int
    resume_token: str
    reset: bool
    more: bool
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    age_ms: int
    membership_index: int
    call_policies: _containers.RepeatedCompositeFieldContainer[ServiceCallPolicy]
    unreadable_services: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revision: _Optional[int] = ..., resume_token: _Optional[str] = ..., reset: _Optional[bool] = ..., more: _Optional[bool] = ..., changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ..., age_ms: _Optional[int] = ..., membership_index: _Optional[int] = ..., call_policies: _Optional[_Iterable[_Union[ServiceCallPolicy, _Mapping]]] = ..., unreadable_services: _Optional[_Iterable[str]] = ...) -> None: ...

class CallPolicy(_message.Message):
    __slots__ = ("protocol", "timeout_ms", "max_attempts", "ejection_failures", "ejection_ms")
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    EJECTION_FAILURES_FIELD_NUMBER: _ClassVar[int]
    EJECTION_MS_FIELD_NUMBER: _ClassVar[int]
    protocol: str
    timeout_ms: int
    max_attempts: int
    ejection_failures: int
    ejection_ms: int
    def __init__(self, protocol: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., max_attempts: _Optional[int] = ..., ejection_failures: _Optional[int] = ..., ejection_ms: _Optional[int] = ...) -> None: ...

class ServiceCallPolicy(_message.Message):
    __slots__ = ("service_name", "policy")
    SERVICE_NAME_FIELD_NUMBER: _ClassVar[int]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    service_name: str
    policy: CallPolicy
    def __init__(self, service_name: _Optional[str] = ..., policy: _Optional[_Union[CallPolicy, _Mapping]] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ("kind", "instance", "reason")
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        UNSPECIFIED: _ClassVar[Change.Kind]
        PUT: _ClassVar[Change.Kind]
        REMOVE: _ClassVar[Change.Kind]
    UNSPECIFIED: Change.Kind
    PUT: Change.Kind
    REMOVE: Change.Kind
    KIND_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    REASON_FIELD_NUMBER: _ClassVar[int]
    kind: Change.Kind
    instance: Instance
    reason: str
    def __init__(self, kind: _Optional[_Union[Change.Kind, str]] = ..., instance: _Optional[_Union[Instance, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class StatusRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class StatusResponse(_message.Message):
    __slots__ = ("leader_id", "members", "withheld", "cluster_uuid", "age_ms", "current", "membership_index")
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    WITHHELD_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_UUID_FIELD_NUMBER: _ClassVar[int]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    CURRENT_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIP_INDEX_FIELD_NUMBER: _ClassVar[int]
    leader_id: str
    members: _containers.RepeatedCompositeFieldContainer[Member]
    withheld: _containers.RepeatedScalarFieldContainer[str]
    cluster_uuid: str
    age_ms: int
    current: bool
    membership_index: int
    def __init__(self, leader_id: _Optional[str] = ..., members: _Optional[_Iterable[_Union[Member, _Mapping]]] = ..., withheld: _Optional[_Iterable[str]] = ..., cluster_uuid: _Optional[str] = ..., age_ms: _Optional[int] = ..., current: _Optional[bool] = ..., membership_index: _Optional[int] = ...) -> None: ...

class Member(_message.Message):
    __slots__ = ("client_address",)
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    client_address: str
    def __init__(self, client_address: _Optional[str] = ...) -> None: ...
