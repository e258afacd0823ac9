/** Public exports of the client. */

export type { Access, AuthClient, AuthStatus, Permission, Roles, Users } from './admin/auth.js'
export type { AddedMember, ClusterClient, Member } from './admin/cluster.js'
export type {
  Alarm,
  DatabaseHash,
  KeysHash,
  MaintenanceClient,
  MemberStatus,
  SavedSnapshot,
} from './admin/maintenance.js'
export type { SnapshotChunk, SnapshotOptions } from './admin/snapshot.js'
export type {
  Cache,
  CacheChange,
  CacheEvents,
  CacheOptions,
  CacheWait,
  ConsistentRead,
  PresentRead,
} from './cache/cache.js'
export type { CallTrace } from './calls/call-trace.js'
export type {
  ClientMetrics,
  ConnectionNotice,
  KeepAliveNotice,
  MethodMetrics,
  WatchNotice,
} from './calls/telemetry.js'
export { Client, connect } from './client.js'
export type { DiscoveryOptions } from './connection/discovery.js'
export type { TokenCredentials } from './connection/fixed-token.js'
export type { TlsSettings } from './connection/tls-settings.js'
export type { Credentials } from './connection/tokens.js'
export {
  ConclaveError,
  type ConclaveErrorOptions,
  type ErrorCode,
  type Holder,
  type Intent,
  type TimeoutReason,
} from './errors.js'
export type { Clock, Timer } from './host/clock.js'
export { type ServiceRecord, type ServiceRecords, ServiceRecordsError } from './host/dns.js'
export type { Environment } from './host/environment-node.js'
export type { Log, LogFields, Logger } from './host/log.js'
export type { Random } from './host/random.js'
export type { TlsOptions, Transport } from './host/transport.js'
export type { Bytes } from './kv/bytes.js'
export { Compare, CompareTargets, compare, type Operator } from './kv/compare.js'
export type {
  GuardedResult,
  UpdateResult,
} from './kv/guarded-writes.js'
export { KeyValue } from './kv/key-value.js'
export type { KvClient } from './kv/kv.js'
export { Op, type ResultsOf } from './kv/op.js'
export type {
  DeleteOpResult,
  GetOpResult,
  OpResult,
  PutOpResult,
  TxnOpResult,
  TxnOutcome,
  TxnResult,
} from './kv/op-result.js'
export { type NestedResult, op } from './kv/operations.js'
export { prefixEnd, type Range } from './kv/range.js'
export type { PagesOptions, PiecesOptions } from './kv/range-cursor.js'
export type {
  DeleteOptions,
  DeleteResult,
  GuardedOptions,
  Header,
  PutOptions,
  PutResult,
  RangeOptions,
  RangeResult,
  ReadOptions,
  TtlOptions,
  UpdateOptions,
} from './kv/requests.js'
export type { Txn, TxnParts } from './kv/txn.js'
export type {
  TypedDeleteResult,
  TypedKeyValue,
  TypedKv,
  TypedPutResult,
  TypedRangeResult,
} from './kv/typed-kv.js'
export {
  bytes,
  json,
  SchemaError,
  type StandardIssue,
  type StandardResult,
  type StandardSchema,
  text,
  type ValueCodec,
} from './kv/value-codec.js'
export type { Lease } from './lease/granted-lease.js'
export type { KeepAlive, KeepAliveListener } from './lease/keep-alive.js'
export type { GrantedLease, LeaseClient, TimeToLive } from './lease/lease.js'
export type { Keyspace } from './namespace/keyspace.js'
export type { Namespace } from './namespace/namespace.js'
export type { ConnectOptions, RetryOptions } from './options/connect-options.js'
export type { RequestOptions } from './options/request-options.js'
export type { Guarantees, PipelineMode } from './pipeline/guarantees.js'
export {
  type ClientEvents,
  type StoreReset,
  StoreResetError,
  type StoreState,
} from './store/monitor.js'
export type { Listener } from './typed-events.js'
export type { Relisted, WatchBatch, WatchEvent } from './watch/event.js'
export type { WatchOptions } from './watch/watch.js'
export type { Reconnected, Watcher, WatcherEvents } from './watch/watcher.js'
export { Election as ElectionService, Lock as LockService } from './wire/methods.js'
