from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from typing import ClassVar as _ClassVar, Iterable as _Iterable, Mapping as _Mapping, Optional as _Optional, Union as _Union

BOUNDED: Consistency
CHECK_STATUS_UNSPECIFIED: CheckStatus
CRITICAL: CheckStatus
DESCRIPTOR: _descriptor.FileDescriptor
DRAINING: Status
HEALTHY: Status
LINEARIZABLE: Consistency
PASSING: CheckStatus
STALE: Consistency
STARTING: Status
STATUS_UNSPECIFIED: Status
UNHEALTHY: Status
WARNING: CheckStatus

class Beat(_message.Message):
    __slots__ = ["generation", "instance_id", "namespace"]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    generation: int
    instance_id: str
    namespace: str
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ...) -> None: ...

class BeatFailure(_message.Message):
    __slots__ = ["reason"]
    class Reason(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    FENCED: BeatFailure.Reason
    REASON_FIELD_NUMBER: _ClassVar[int]
    UNKNOWN: BeatFailure.Reason
    UNSPECIFIED: BeatFailure.Reason
    reason: BeatFailure.Reason
    def __init__(self, reason: _Optional[_Union[BeatFailure.Reason, str]] = ...) -> None: ...

class CallPolicy(_message.Message):
    __slots__ = ["ejection_failures", "ejection_ms", "max_attempts", "protocol", "timeout_ms"]
    EJECTION_FAILURES_FIELD_NUMBER: _ClassVar[int]
    EJECTION_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_ATTEMPTS_FIELD_NUMBER: _ClassVar[int]
    PROTOCOL_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    ejection_failures: int
    ejection_ms: int
    max_attempts: int
    protocol: str
    timeout_ms: int
    def __init__(self, protocol: _Optional[str] = ..., timeout_ms: _Optional[int] = ..., max_attempts: _Optional[int] = ..., ejection_failures: _Optional[int] = ..., ejection_ms: _Optional[int] = ...) -> None: ...

class Change(_message.Message):
    __slots__ = ["instance", "kind", "reason"]
    class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    KIND_FIELD_NUMBER: _ClassVar[int]
    PUT: Change.Kind
    REASON_FIELD_NUMBER: _ClassVar[int]
    REMOVE: Change.Kind
    UNSPECIFIED: Change.Kind
    instance: Instance
    kind: Change.Kind
    reason: str
    def __init__(self, kind: _Optional[_Union[Change.Kind, str]] = ..., instance: _Optional[_Union[Instance, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...

class DeregisterRequest(_message.Message):
    __slots__ = ["drain", "generation", "instance_id", "namespace", "request_id"]
    DRAIN_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    drain: Drain
    generation: int
    instance_id: str
    namespace: str
    request_id: str
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., request_id: _Optional[str] = ..., drain: _Optional[_Union[Drain, _Mapping]] = ...) -> None: ...

class DeregisterResponse(_message.Message):
    __slots__ = ["blockers", "watchers_pending"]
    BLOCKERS_FIELD_NUMBER: _ClassVar[int]
    WATCHERS_PENDING_FIELD_NUMBER: _ClassVar[int]
    blockers: _containers.RepeatedScalarFieldContainer[str]
    watchers_pending: int
    def __init__(self, watchers_pending: _Optional[int] = ..., blockers: _Optional[_Iterable[str]] = ...) -> None: ...

class Drain(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class GetInstanceRequest(_message.Message):
    __slots__ = ["instance_id", "namespace"]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    instance_id: str
    namespace: str
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ...) -> None: ...

class GetInstanceResponse(_message.Message):
    __slots__ = ["instance"]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    instance: Instance
    def __init__(self, instance: _Optional[_Union[Instance, _Mapping]] = ...) -> None: ...

class GrpcCheck(_message.Message):
    __slots__ = ["port", "service", "tls", "tls_ca", "tls_server_name", "tls_verify"]
    PORT_FIELD_NUMBER: _ClassVar[int]
    SERVICE_FIELD_NUMBER: _ClassVar[int]
    TLS_CA_FIELD_NUMBER: _ClassVar[int]
    TLS_FIELD_NUMBER: _ClassVar[int]
    TLS_SERVER_NAME_FIELD_NUMBER: _ClassVar[int]
    TLS_VERIFY_FIELD_NUMBER: _ClassVar[int]
    port: int
    service: str
    tls: bool
    tls_ca: str
    tls_server_name: str
    tls_verify: bool
    def __init__(self, port: _Optional[int] = ..., service: _Optional[str] = ..., tls: bool = ..., tls_verify: bool = ..., tls_ca: _Optional[str] = ..., tls_server_name: _Optional[str] = ...) -> None: ...

class HealthCheck(_message.Message):
    __slots__ = ["address", "deregister_after_ms", "failures_to_unhealthy", "grpc", "http", "initial_status", "interval_ms", "name", "reported", "successes_to_healthy", "tcp", "timeout_ms"]
    ADDRESS_FIELD_NUMBER: _ClassVar[int]
    DEREGISTER_AFTER_MS_FIELD_NUMBER: _ClassVar[int]
    FAILURES_TO_UNHEALTHY_FIELD_NUMBER: _ClassVar[int]
    GRPC_FIELD_NUMBER: _ClassVar[int]
    HTTP_FIELD_NUMBER: _ClassVar[int]
    INITIAL_STATUS_FIELD_NUMBER: _ClassVar[int]
    INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    REPORTED_FIELD_NUMBER: _ClassVar[int]
    SUCCESSES_TO_HEALTHY_FIELD_NUMBER: _ClassVar[int]
    TCP_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_MS_FIELD_NUMBER: _ClassVar[int]
    address: str
    deregister_after_ms: int
    failures_to_unhealthy: int
    grpc: GrpcCheck
    http: HttpCheck
    initial_status: CheckStatus
    interval_ms: int
    name: str
    reported: ReportedCheck
    successes_to_healthy: int
    tcp: TcpCheck
    timeout_ms: int
    def __init__(self, name: _Optional[str] = ..., http: _Optional[_Union[HttpCheck, _Mapping]] = ..., tcp: _Optional[_Union[TcpCheck, _Mapping]] = ..., grpc: _Optional[_Union[GrpcCheck, _Mapping]] = ..., reported: _Optional[_Union[ReportedCheck, _Mapping]] = ..., interval_ms: _Optional[int] = ..., timeout_ms: _Optional[int] = ..., failures_to_unhealthy: _Optional[int] = ..., successes_to_healthy: _Optional[int] = ..., initial_status: _Optional[_Union[CheckStatus, str]] = ..., address: _Optional[str] = ..., deregister_after_ms: _Optional[int] = ...) -> None: ...

class HeartbeatRequest(_message.Message):
    __slots__ = ["beats"]
    BEATS_FIELD_NUMBER: _ClassVar[int]
    beats: _containers.RepeatedCompositeFieldContainer[Beat]
    def __init__(self, beats: _Optional[_Iterable[_Union[Beat, _Mapping]]] = ...) -> None: ...

class HeartbeatResponse(_message.Message):
    __slots__ = ["failures", "membership_index"]
    FAILURES_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIP_INDEX_FIELD_NUMBER: _ClassVar[int]
    failures: _containers.RepeatedCompositeFieldContainer[BeatFailure]
    membership_index: int
    def __init__(self, failures: _Optional[_Iterable[_Union[BeatFailure, _Mapping]]] = ..., membership_index: _Optional[int] = ...) -> None: ...

class HistoryEntry(_message.Message):
    __slots__ = ["change"]
    CHANGE_FIELD_NUMBER: _ClassVar[int]
    change: Change
    def __init__(self, change: _Optional[_Union[Change, _Mapping]] = ...) -> None: ...

class HistoryRequest(_message.Message):
    __slots__ = ["instance_id", "namespace", "page_size"]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    instance_id: str
    namespace: str
    page_size: int
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., page_size: _Optional[int] = ...) -> None: ...

class HistoryResponse(_message.Message):
    __slots__ = ["entries"]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[HistoryEntry]
    def __init__(self, entries: _Optional[_Iterable[_Union[HistoryEntry, _Mapping]]] = ...) -> None: ...

class HttpCheck(_message.Message):
    __slots__ = ["body", "body_contains", "expected_statuses", "failure_body_bytes", "headers", "host", "max_redirects", "method", "path", "port", "tls", "tls_ca", "tls_server_name", "tls_verify", "warning_statuses"]
    class HeadersEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    BODY_CONTAINS_FIELD_NUMBER: _ClassVar[int]
    BODY_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_STATUSES_FIELD_NUMBER: _ClassVar[int]
    FAILURE_BODY_BYTES_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    MAX_REDIRECTS_FIELD_NUMBER: _ClassVar[int]
    METHOD_FIELD_NUMBER: _ClassVar[int]
    PATH_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    TLS_CA_FIELD_NUMBER: _ClassVar[int]
    TLS_FIELD_NUMBER: _ClassVar[int]
    TLS_SERVER_NAME_FIELD_NUMBER: _ClassVar[int]
    TLS_VERIFY_FIELD_NUMBER: _ClassVar[int]
    WARNING_STATUSES_FIELD_NUMBER: _ClassVar[int]
    body: str
    body_contains: str
    expected_statuses: str
    failure_body_bytes: int
    headers: _containers.ScalarMap[str, str]
    host: str
    max_redirects: int
    method: str
    path: str
    port: int
    tls: bool
    tls_ca: str
    tls_server_name: str
    tls_verify: bool
    warning_statuses: str
    def __init__(self, path: _Optional[str] = ..., port: _Optional[int] = ..., method: _Optional[str] = ..., headers: _Optional[_Mapping[str, str]] = ..., tls: bool = ..., host: _Optional[str] = ..., expected_statuses: _Optional[str] = ..., body_contains: _Optional[str] = ..., tls_verify: bool = ..., tls_ca: _Optional[str] = ..., tls_server_name: _Optional[str] = ..., body: _Optional[str] = ..., max_redirects: _Optional[int] = ..., warning_statuses: _Optional[str] = ..., failure_body_bytes: _Optional[int] = ...) -> None: ...

class Instance(_message.Message):
    __slots__ = ["checks", "condition", "copy_of", "generation", "host", "instance_id", "lifecycle", "maintenance", "metadata", "namespace", "port", "ports", "region", "revision", "service_name", "status", "subset", "tags", "ttl_ms", "version", "weight", "zone"]
    class Lifecycle(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = []
    class MetadataEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class PortsEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: int
        def __init__(self, key: _Optional[str] = ..., value: _Optional[int] = ...) -> None: ...
    CHECKS_FIELD_NUMBER: _ClassVar[int]
    CONDITION_FIELD_NUMBER: _ClassVar[int]
    COPY_OF_FIELD_NUMBER: _ClassVar[int]
    DRAINING: Instance.Lifecycle
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    HOST_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    LIFECYCLE_FIELD_NUMBER: _ClassVar[int]
    MAINTENANCE_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PORTS_FIELD_NUMBER: _ClassVar[int]
    PORT_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    SERVICE_NAME_FIELD_NUMBER: _ClassVar[int]
    SERVING: Instance.Lifecycle
    STARTING: Instance.Lifecycle
    STATUS_FIELD_NUMBER: _ClassVar[int]
    SUBSET_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    UNSPECIFIED: Instance.Lifecycle
    VERSION_FIELD_NUMBER: _ClassVar[int]
    WEIGHT_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    checks: _containers.RepeatedCompositeFieldContainer[HealthCheck]
    condition: str
    copy_of: str
    generation: int
    host: str
    instance_id: str
    lifecycle: Instance.Lifecycle
    maintenance: bool
    metadata: _containers.ScalarMap[str, str]
    namespace: str
    port: int
    ports: _containers.ScalarMap[str, int]
    region: str
    revision: int
    service_name: str
    status: Status
    subset: str
    tags: _containers.RepeatedScalarFieldContainer[str]
    ttl_ms: int
    version: str
    weight: int
    zone: str
    def __init__(self, namespace: _Optional[str] = ..., service_name: _Optional[str] = ..., instance_id: _Optional[str] = ..., host: _Optional[str] = ..., port: _Optional[int] = ..., status: _Optional[_Union[Status, str]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., tags: _Optional[_Iterable[str]] = ..., version: _Optional[str] = ..., region: _Optional[str] = ..., zone: _Optional[str] = ..., weight: _Optional[int] = ..., ports: _Optional[_Mapping[str, int]] = ..., checks: _Optional[_Iterable[_Union[HealthCheck, _Mapping]]] = ..., ttl_ms: _Optional[int] = ..., generation: _Optional[int] = ..., revision: _Optional[int] = ..., maintenance: bool = ..., lifecycle: _Optional[_Union[Instance.Lifecycle, str]] = ..., copy_of: _Optional[str] = ..., condition: _Optional[str] = ..., subset: _Optional[str] = ...) -> None: ...

class ListServicesRequest(_message.Message):
    __slots__ = ["namespace", "page_token"]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    namespace: str
    page_token: str
    def __init__(self, namespace: _Optional[str] = ..., page_token: _Optional[str] = ...) -> None: ...

class ListServicesResponse(_message.Message):
    __slots__ = ["next_page_token", "services"]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    next_page_token: str
    services: _containers.RepeatedCompositeFieldContainer[ServiceSummary]
    def __init__(self, services: _Optional[_Iterable[_Union[ServiceSummary, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class Member(_message.Message):
    __slots__ = ["client_address"]
    CLIENT_ADDRESS_FIELD_NUMBER: _ClassVar[int]
    client_address: str
    def __init__(self, client_address: _Optional[str] = ...) -> None: ...

class PartialAcknowledgement(_message.Message):
    __slots__ = ["in_use", "revision"]
    IN_USE_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    in_use: _containers.RepeatedScalarFieldContainer[str]
    revision: int
    def __init__(self, revision: _Optional[int] = ..., in_use: _Optional[_Iterable[str]] = ...) -> None: ...

class ReadOptions(_message.Message):
    __slots__ = ["consistency"]
    CONSISTENCY_FIELD_NUMBER: _ClassVar[int]
    consistency: Consistency
    def __init__(self, consistency: _Optional[_Union[Consistency, str]] = ...) -> None: ...

class RegisterRequest(_message.Message):
    __slots__ = ["instance", "request_id"]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    instance: Instance
    request_id: str
    def __init__(self, instance: _Optional[_Union[Instance, _Mapping]] = ..., request_id: _Optional[str] = ...) -> None: ...

class RegisterResponse(_message.Message):
    __slots__ = ["generation", "heartbeat_interval_ms"]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    generation: int
    heartbeat_interval_ms: int
    def __init__(self, generation: _Optional[int] = ..., heartbeat_interval_ms: _Optional[int] = ...) -> None: ...

class ReportCheckRequest(_message.Message):
    __slots__ = ["check", "generation", "instance_id", "namespace", "output", "status"]
    CHECK_FIELD_NUMBER: _ClassVar[int]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    OUTPUT_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    check: str
    generation: int
    instance_id: str
    namespace: str
    output: str
    status: CheckStatus
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., check: _Optional[str] = ..., status: _Optional[_Union[CheckStatus, str]] = ..., output: _Optional[str] = ...) -> None: ...

class ReportCheckResponse(_message.Message):
    __slots__ = ["revision"]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    def __init__(self, revision: _Optional[int] = ...) -> None: ...

class ReportedCheck(_message.Message):
    __slots__ = ["ttl_ms"]
    TTL_MS_FIELD_NUMBER: _ClassVar[int]
    ttl_ms: int
    def __init__(self, ttl_ms: _Optional[int] = ...) -> None: ...

class Selector(_message.Message):
    __slots__ = ["healthy_only", "metadata", "namespace", "region", "services", "tags", "version", "zone"]
    class MetadataEntry(_message.Message):
        __slots__ = ["key", "value"]
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    HEALTHY_ONLY_FIELD_NUMBER: _ClassVar[int]
    METADATA_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    REGION_FIELD_NUMBER: _ClassVar[int]
    SERVICES_FIELD_NUMBER: _ClassVar[int]
    TAGS_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    ZONE_FIELD_NUMBER: _ClassVar[int]
    healthy_only: bool
    metadata: _containers.ScalarMap[str, str]
    namespace: str
    region: str
    services: _containers.RepeatedScalarFieldContainer[str]
    tags: _containers.RepeatedScalarFieldContainer[str]
    version: str
    zone: str
    def __init__(self, namespace: _Optional[str] = ..., services: _Optional[_Iterable[str]] = ..., healthy_only: bool = ..., tags: _Optional[_Iterable[str]] = ..., metadata: _Optional[_Mapping[str, str]] = ..., zone: _Optional[str] = ..., region: _Optional[str] = ..., version: _Optional[str] = ...) -> None: ...

class ServiceCallPolicy(_message.Message):
    __slots__ = ["policy", "service_name"]
    POLICY_FIELD_NUMBER: _ClassVar[int]
    SERVICE_NAME_FIELD_NUMBER: _ClassVar[int]
    policy: CallPolicy
    service_name: str
    def __init__(self, service_name: _Optional[str] = ..., policy: _Optional[_Union[CallPolicy, _Mapping]] = ...) -> None: ...

class ServiceSummary(_message.Message):
    __slots__ = ["service_name"]
    SERVICE_NAME_FIELD_NUMBER: _ClassVar[int]
    service_name: str
    def __init__(self, service_name: _Optional[str] = ...) -> None: ...

class SetStatusRequest(_message.Message):
    __slots__ = ["generation", "instance_id", "namespace", "request_id", "status"]
    GENERATION_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_ID_FIELD_NUMBER: _ClassVar[int]
    NAMESPACE_FIELD_NUMBER: _ClassVar[int]
    REQUEST_ID_FIELD_NUMBER: _ClassVar[int]
    STATUS_FIELD_NUMBER: _ClassVar[int]
    generation: int
    instance_id: str
    namespace: str
    request_id: str
    status: Status
    def __init__(self, namespace: _Optional[str] = ..., instance_id: _Optional[str] = ..., generation: _Optional[int] = ..., status: _Optional[_Union[Status, str]] = ..., request_id: _Optional[str] = ...) -> None: ...

class SetStatusResponse(_message.Message):
    __slots__ = ["revision"]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    revision: int
    def __init__(self, revision: _Optional[int] = ...) -> None: ...

class StatusRequest(_message.Message):
    __slots__ = []
    def __init__(self) -> None: ...

class StatusResponse(_message.Message):
    __slots__ = ["age_ms", "cluster_uuid", "command_level", "current", "leader_id", "members", "membership_index", "withheld"]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_UUID_FIELD_NUMBER: _ClassVar[int]
    COMMAND_LEVEL_FIELD_NUMBER: _ClassVar[int]
    CURRENT_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIP_INDEX_FIELD_NUMBER: _ClassVar[int]
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    WITHHELD_FIELD_NUMBER: _ClassVar[int]
    age_ms: int
    cluster_uuid: str
    command_level: int
    current: bool
    leader_id: str
    members: _containers.RepeatedCompositeFieldContainer[Member]
    membership_index: int
    withheld: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, leader_id: _Optional[str] = ..., members: _Optional[_Iterable[_Union[Member, _Mapping]]] = ..., command_level: _Optional[int] = ..., withheld: _Optional[_Iterable[str]] = ..., cluster_uuid: _Optional[str] = ..., age_ms: _Optional[int] = ..., current: bool = ..., membership_index: _Optional[int] = ...) -> None: ...

class TcpCheck(_message.Message):
    __slots__ = ["port"]
    PORT_FIELD_NUMBER: _ClassVar[int]
    port: int
    def __init__(self, port: _Optional[int] = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ["acknowledge", "acknowledges", "partial", "progress_interval_ms", "read", "require_read", "resume_token", "selector"]
    ACKNOWLEDGES_FIELD_NUMBER: _ClassVar[int]
    ACKNOWLEDGE_FIELD_NUMBER: _ClassVar[int]
    PARTIAL_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_INTERVAL_MS_FIELD_NUMBER: _ClassVar[int]
    READ_FIELD_NUMBER: _ClassVar[int]
    REQUIRE_READ_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SELECTOR_FIELD_NUMBER: _ClassVar[int]
    acknowledge: int
    acknowledges: bool
    partial: PartialAcknowledgement
    progress_interval_ms: int
    read: ReadOptions
    require_read: bool
    resume_token: str
    selector: Selector
    def __init__(self, selector: _Optional[_Union[Selector, _Mapping]] = ..., resume_token: _Optional[str] = ..., acknowledge: _Optional[int] = ..., read: _Optional[_Union[ReadOptions, _Mapping]] = ..., acknowledges: bool = ..., partial: _Optional[_Union[PartialAcknowledgement, _Mapping]] = ..., progress_interval_ms: _Optional[int] = ..., require_read: bool = ...) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ["age_ms", "call_policies", "changes", "exempt_services", "membership_index", "more", "reset", "resume_token", "revision", "unreadable_services"]
    AGE_MS_FIELD_NUMBER: _ClassVar[int]
    CALL_POLICIES_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    EXEMPT_SERVICES_FIELD_NUMBER: _ClassVar[int]
    MEMBERSHIP_INDEX_FIELD_NUMBER: _ClassVar[int]
    MORE_FIELD_NUMBER: _ClassVar[int]
    RESET_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    REVISION_FIELD_NUMBER: _ClassVar[int]
    UNREADABLE_SERVICES_FIELD_NUMBER: _ClassVar[int]
    age_ms: int
    call_policies: _containers.RepeatedCompositeFieldContainer[ServiceCallPolicy]
    changes: _containers.RepeatedCompositeFieldContainer[Change]
    exempt_services: _containers.RepeatedScalarFieldContainer[str]
    membership_index: int
    more: bool
    reset: bool
    resume_token: str
    revision: int
    unreadable_services: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, revision: _Optional[int] = ..., resume_token: _Optional[str] = ..., reset: bool = ..., more: bool = ..., changes: _Optional[_Iterable[_Union[Change, _Mapping]]] = ..., age_ms: _Optional[int] = ..., membership_index: _Optional[int] = ..., call_policies: _Optional[_Iterable[_Union[ServiceCallPolicy, _Mapping]]] = ..., unreadable_services: _Optional[_Iterable[str]] = ..., exempt_services: _Optional[_Iterable[str]] = ...) -> None: ...

class Status(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class CheckStatus(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []

class Consistency(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = []
