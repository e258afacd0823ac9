/**
 * The messages and enums of etcd's API, as the JSON gateway needs them.
 *
 * Generated from proto/*.proto by `npm run proto`; do not edit.
 */

/** A field as its .proto file declares it. */
export interface FieldDescriptor {
  id: number
  name: string
  type: string
  isRepeated?: boolean
  oneof?: string
}

/** The fields of each message, by its full name. */
export const MESSAGES: Readonly<Record<string, readonly FieldDescriptor[]>> = {
  'authpb.UserAddOptions': [{ id: 1, name: 'no_password', type: 'bool' }],
  'authpb.User': [
    { id: 1, name: 'name', type: 'bytes' },
    { id: 2, name: 'password', type: 'bytes' },
    { id: 3, name: 'roles', type: 'string', isRepeated: true },
    { id: 4, name: 'options', type: 'authpb.UserAddOptions' },
  ],
  'authpb.Permission': [
    { id: 1, name: 'permType', type: 'authpb.Permission.Type' },
    { id: 2, name: 'key', type: 'bytes' },
    { id: 3, name: 'range_end', type: 'bytes' },
  ],
  'authpb.Role': [
    { id: 1, name: 'name', type: 'bytes' },
    { id: 2, name: 'keyPermission', type: 'authpb.Permission', isRepeated: true },
  ],
  'v3electionpb.CampaignRequest': [
    { id: 1, name: 'name', type: 'bytes' },
    { id: 2, name: 'lease', type: 'int64' },
    { id: 3, name: 'value', type: 'bytes' },
  ],
  'v3electionpb.CampaignResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'leader', type: 'v3electionpb.LeaderKey' },
  ],
  'v3electionpb.LeaderKey': [
    { id: 1, name: 'name', type: 'bytes' },
    { id: 2, name: 'key', type: 'bytes' },
    { id: 3, name: 'rev', type: 'int64' },
    { id: 4, name: 'lease', type: 'int64' },
  ],
  'v3electionpb.LeaderRequest': [{ id: 1, name: 'name', type: 'bytes' }],
  'v3electionpb.LeaderResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'kv', type: 'mvccpb.KeyValue' },
  ],
  'v3electionpb.ResignRequest': [{ id: 1, name: 'leader', type: 'v3electionpb.LeaderKey' }],
  'v3electionpb.ResignResponse': [{ id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' }],
  'v3electionpb.ProclaimRequest': [
    { id: 1, name: 'leader', type: 'v3electionpb.LeaderKey' },
    { id: 2, name: 'value', type: 'bytes' },
  ],
  'v3electionpb.ProclaimResponse': [{ id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' }],
  'mvccpb.KeyValue': [
    { id: 1, name: 'key', type: 'bytes' },
    { id: 2, name: 'create_revision', type: 'int64' },
    { id: 3, name: 'mod_revision', type: 'int64' },
    { id: 4, name: 'version', type: 'int64' },
    { id: 5, name: 'value', type: 'bytes' },
    { id: 6, name: 'lease', type: 'int64' },
  ],
  'mvccpb.Event': [
    { id: 1, name: 'type', type: 'mvccpb.Event.EventType' },
    { id: 2, name: 'kv', type: 'mvccpb.KeyValue' },
    { id: 3, name: 'prev_kv', type: 'mvccpb.KeyValue' },
  ],
  'v3lockpb.LockRequest': [
    { id: 1, name: 'name', type: 'bytes' },
    { id: 2, name: 'lease', type: 'int64' },
  ],
  'v3lockpb.LockResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'key', type: 'bytes' },
  ],
  'v3lockpb.UnlockRequest': [{ id: 1, name: 'key', type: 'bytes' }],
  'v3lockpb.UnlockResponse': [{ id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' }],
  'etcdserverpb.ResponseHeader': [
    { id: 1, name: 'cluster_id', type: 'uint64' },
    { id: 2, name: 'member_id', type: 'uint64' },
    { id: 3, name: 'revision', type: 'int64' },
    { id: 4, name: 'raft_term', type: 'uint64' },
  ],
  'etcdserverpb.RangeRequest': [
    { id: 1, name: 'key', type: 'bytes' },
    { id: 2, name: 'range_end', type: 'bytes' },
    { id: 3, name: 'limit', type: 'int64' },
    { id: 4, name: 'revision', type: 'int64' },
    { id: 5, name: 'sort_order', type: 'etcdserverpb.RangeRequest.SortOrder' },
    { id: 6, name: 'sort_target', type: 'etcdserverpb.RangeRequest.SortTarget' },
    { id: 7, name: 'serializable', type: 'bool' },
    { id: 8, name: 'keys_only', type: 'bool' },
    { id: 9, name: 'count_only', type: 'bool' },
    { id: 10, name: 'min_mod_revision', type: 'int64' },
    { id: 11, name: 'max_mod_revision', type: 'int64' },
    { id: 12, name: 'min_create_revision', type: 'int64' },
    { id: 13, name: 'max_create_revision', type: 'int64' },
  ],
  'etcdserverpb.RangeResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'kvs', type: 'mvccpb.KeyValue', isRepeated: true },
    { id: 3, name: 'more', type: 'bool' },
    { id: 4, name: 'count', type: 'int64' },
  ],
  'etcdserverpb.PutRequest': [
    { id: 1, name: 'key', type: 'bytes' },
    { id: 2, name: 'value', type: 'bytes' },
    { id: 3, name: 'lease', type: 'int64' },
    { id: 4, name: 'prev_kv', type: 'bool' },
    { id: 5, name: 'ignore_value', type: 'bool' },
    { id: 6, name: 'ignore_lease', type: 'bool' },
  ],
  'etcdserverpb.PutResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'prev_kv', type: 'mvccpb.KeyValue' },
  ],
  'etcdserverpb.DeleteRangeRequest': [
    { id: 1, name: 'key', type: 'bytes' },
    { id: 2, name: 'range_end', type: 'bytes' },
    { id: 3, name: 'prev_kv', type: 'bool' },
  ],
  'etcdserverpb.DeleteRangeResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'deleted', type: 'int64' },
    { id: 3, name: 'prev_kvs', type: 'mvccpb.KeyValue', isRepeated: true },
  ],
  'etcdserverpb.RequestOp': [
    { id: 1, name: 'request_range', type: 'etcdserverpb.RangeRequest', oneof: 'request' },
    { id: 2, name: 'request_put', type: 'etcdserverpb.PutRequest', oneof: 'request' },
    {
      id: 3,
      name: 'request_delete_range',
      type: 'etcdserverpb.DeleteRangeRequest',
      oneof: 'request',
    },
    { id: 4, name: 'request_txn', type: 'etcdserverpb.TxnRequest', oneof: 'request' },
  ],
  'etcdserverpb.ResponseOp': [
    { id: 1, name: 'response_range', type: 'etcdserverpb.RangeResponse', oneof: 'response' },
    { id: 2, name: 'response_put', type: 'etcdserverpb.PutResponse', oneof: 'response' },
    {
      id: 3,
      name: 'response_delete_range',
      type: 'etcdserverpb.DeleteRangeResponse',
      oneof: 'response',
    },
    { id: 4, name: 'response_txn', type: 'etcdserverpb.TxnResponse', oneof: 'response' },
  ],
  'etcdserverpb.Compare': [
    { id: 1, name: 'result', type: 'etcdserverpb.Compare.CompareResult' },
    { id: 2, name: 'target', type: 'etcdserverpb.Compare.CompareTarget' },
    { id: 3, name: 'key', type: 'bytes' },
    { id: 4, name: 'version', type: 'int64', oneof: 'target_union' },
    { id: 5, name: 'create_revision', type: 'int64', oneof: 'target_union' },
    { id: 6, name: 'mod_revision', type: 'int64', oneof: 'target_union' },
    { id: 7, name: 'value', type: 'bytes', oneof: 'target_union' },
    { id: 8, name: 'lease', type: 'int64', oneof: 'target_union' },
    { id: 64, name: 'range_end', type: 'bytes' },
  ],
  'etcdserverpb.TxnRequest': [
    { id: 1, name: 'compare', type: 'etcdserverpb.Compare', isRepeated: true },
    { id: 2, name: 'success', type: 'etcdserverpb.RequestOp', isRepeated: true },
    { id: 3, name: 'failure', type: 'etcdserverpb.RequestOp', isRepeated: true },
    { id: 1000, name: 'backlog_prefix', type: 'bytes' },
    { id: 1001, name: 'rebase', type: 'string' },
    { id: 1002, name: 'backlog_terms', type: 'bytes' },
  ],
  'etcdserverpb.BacklogTerms': [
    { id: 1, name: 'keys_max', type: 'uint32' },
    { id: 2, name: 'versions', type: 'uint32' },
    { id: 3, name: 'later_versions', type: 'uint32' },
    { id: 4, name: 'version_bytes', type: 'uint32' },
    { id: 5, name: 'live_keys', type: 'uint32' },
    { id: 6, name: 'parts', type: 'bytes', isRepeated: true },
  ],
  'etcdserverpb.TxnResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'succeeded', type: 'bool' },
    { id: 3, name: 'responses', type: 'etcdserverpb.ResponseOp', isRepeated: true },
  ],
  'etcdserverpb.CompactionRequest': [
    { id: 1, name: 'revision', type: 'int64' },
    { id: 2, name: 'physical', type: 'bool' },
  ],
  'etcdserverpb.CompactionResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.HashRequest': [],
  'etcdserverpb.HashKVRequest': [{ id: 1, name: 'revision', type: 'int64' }],
  'etcdserverpb.HashKVResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'hash', type: 'uint32' },
    { id: 3, name: 'compact_revision', type: 'int64' },
    { id: 4, name: 'hash_revision', type: 'int64' },
  ],
  'etcdserverpb.HashResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'hash', type: 'uint32' },
  ],
  'etcdserverpb.SnapshotRequest': [],
  'etcdserverpb.SnapshotResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'remaining_bytes', type: 'uint64' },
    { id: 3, name: 'blob', type: 'bytes' },
    { id: 4, name: 'version', type: 'string' },
  ],
  'etcdserverpb.WatchRequest': [
    {
      id: 1,
      name: 'create_request',
      type: 'etcdserverpb.WatchCreateRequest',
      oneof: 'request_union',
    },
    {
      id: 2,
      name: 'cancel_request',
      type: 'etcdserverpb.WatchCancelRequest',
      oneof: 'request_union',
    },
    {
      id: 3,
      name: 'progress_request',
      type: 'etcdserverpb.WatchProgressRequest',
      oneof: 'request_union',
    },
  ],
  'etcdserverpb.WatchCreateRequest': [
    { id: 1, name: 'key', type: 'bytes' },
    { id: 2, name: 'range_end', type: 'bytes' },
    { id: 3, name: 'start_revision', type: 'int64' },
    { id: 4, name: 'progress_notify', type: 'bool' },
    {
      id: 5,
      name: 'filters',
      type: 'etcdserverpb.WatchCreateRequest.FilterType',
      isRepeated: true,
    },
    { id: 6, name: 'prev_kv', type: 'bool' },
    { id: 7, name: 'watch_id', type: 'int64' },
    { id: 8, name: 'fragment', type: 'bool' },
  ],
  'etcdserverpb.WatchCancelRequest': [{ id: 1, name: 'watch_id', type: 'int64' }],
  'etcdserverpb.WatchProgressRequest': [],
  'etcdserverpb.WatchResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'watch_id', type: 'int64' },
    { id: 3, name: 'created', type: 'bool' },
    { id: 4, name: 'canceled', type: 'bool' },
    { id: 5, name: 'compact_revision', type: 'int64' },
    { id: 6, name: 'cancel_reason', type: 'string' },
    { id: 7, name: 'fragment', type: 'bool' },
    { id: 11, name: 'events', type: 'mvccpb.Event', isRepeated: true },
  ],
  'etcdserverpb.LeaseGrantRequest': [
    { id: 1, name: 'TTL', type: 'int64' },
    { id: 2, name: 'ID', type: 'int64' },
  ],
  'etcdserverpb.LeaseGrantResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'ID', type: 'int64' },
    { id: 3, name: 'TTL', type: 'int64' },
    { id: 4, name: 'error', type: 'string' },
  ],
  'etcdserverpb.LeaseRevokeRequest': [{ id: 1, name: 'ID', type: 'int64' }],
  'etcdserverpb.LeaseRevokeResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.LeaseCheckpoint': [
    { id: 1, name: 'ID', type: 'int64' },
    { id: 2, name: 'remaining_TTL', type: 'int64' },
  ],
  'etcdserverpb.LeaseCheckpointRequest': [
    { id: 1, name: 'checkpoints', type: 'etcdserverpb.LeaseCheckpoint', isRepeated: true },
  ],
  'etcdserverpb.LeaseCheckpointResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.LeaseKeepAliveRequest': [{ id: 1, name: 'ID', type: 'int64' }],
  'etcdserverpb.LeaseKeepAliveResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'ID', type: 'int64' },
    { id: 3, name: 'TTL', type: 'int64' },
  ],
  'etcdserverpb.LeaseTimeToLiveRequest': [
    { id: 1, name: 'ID', type: 'int64' },
    { id: 2, name: 'keys', type: 'bool' },
  ],
  'etcdserverpb.LeaseTimeToLiveResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'ID', type: 'int64' },
    { id: 3, name: 'TTL', type: 'int64' },
    { id: 4, name: 'grantedTTL', type: 'int64' },
    { id: 5, name: 'keys', type: 'bytes', isRepeated: true },
  ],
  'etcdserverpb.LeaseLeasesRequest': [],
  'etcdserverpb.LeaseStatus': [{ id: 1, name: 'ID', type: 'int64' }],
  'etcdserverpb.LeaseLeasesResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'leases', type: 'etcdserverpb.LeaseStatus', isRepeated: true },
  ],
  'etcdserverpb.Member': [
    { id: 1, name: 'ID', type: 'uint64' },
    { id: 2, name: 'name', type: 'string' },
    { id: 3, name: 'peerURLs', type: 'string', isRepeated: true },
    { id: 4, name: 'clientURLs', type: 'string', isRepeated: true },
    { id: 5, name: 'isLearner', type: 'bool' },
  ],
  'etcdserverpb.MemberAddRequest': [
    { id: 1, name: 'peerURLs', type: 'string', isRepeated: true },
    { id: 2, name: 'isLearner', type: 'bool' },
  ],
  'etcdserverpb.MemberAddResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'member', type: 'etcdserverpb.Member' },
    { id: 3, name: 'members', type: 'etcdserverpb.Member', isRepeated: true },
  ],
  'etcdserverpb.MemberRemoveRequest': [{ id: 1, name: 'ID', type: 'uint64' }],
  'etcdserverpb.MemberRemoveResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'members', type: 'etcdserverpb.Member', isRepeated: true },
  ],
  'etcdserverpb.MemberUpdateRequest': [
    { id: 1, name: 'ID', type: 'uint64' },
    { id: 2, name: 'peerURLs', type: 'string', isRepeated: true },
  ],
  'etcdserverpb.MemberUpdateResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'members', type: 'etcdserverpb.Member', isRepeated: true },
  ],
  'etcdserverpb.MemberListRequest': [{ id: 1, name: 'linearizable', type: 'bool' }],
  'etcdserverpb.MemberListResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'members', type: 'etcdserverpb.Member', isRepeated: true },
  ],
  'etcdserverpb.MemberPromoteRequest': [{ id: 1, name: 'ID', type: 'uint64' }],
  'etcdserverpb.MemberPromoteResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'members', type: 'etcdserverpb.Member', isRepeated: true },
  ],
  'etcdserverpb.DefragmentRequest': [],
  'etcdserverpb.DefragmentResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.MoveLeaderRequest': [{ id: 1, name: 'targetID', type: 'uint64' }],
  'etcdserverpb.MoveLeaderResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AlarmRequest': [
    { id: 1, name: 'action', type: 'etcdserverpb.AlarmRequest.AlarmAction' },
    { id: 2, name: 'memberID', type: 'uint64' },
    { id: 3, name: 'alarm', type: 'etcdserverpb.AlarmType' },
  ],
  'etcdserverpb.AlarmMember': [
    { id: 1, name: 'memberID', type: 'uint64' },
    { id: 2, name: 'alarm', type: 'etcdserverpb.AlarmType' },
  ],
  'etcdserverpb.AlarmResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'alarms', type: 'etcdserverpb.AlarmMember', isRepeated: true },
  ],
  'etcdserverpb.DowngradeRequest': [
    { id: 1, name: 'action', type: 'etcdserverpb.DowngradeRequest.DowngradeAction' },
    { id: 2, name: 'version', type: 'string' },
  ],
  'etcdserverpb.DowngradeResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'version', type: 'string' },
  ],
  'etcdserverpb.DowngradeVersionTestRequest': [{ id: 1, name: 'ver', type: 'string' }],
  'etcdserverpb.StatusRequest': [
    { id: 1000, name: 'asks_about_backlogs', type: 'bool' },
    { id: 1100, name: 'asks_about_users', type: 'bool' },
  ],
  'etcdserverpb.StatusResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'version', type: 'string' },
    { id: 3, name: 'dbSize', type: 'int64' },
    { id: 4, name: 'leader', type: 'uint64' },
    { id: 5, name: 'raftIndex', type: 'uint64' },
    { id: 6, name: 'raftTerm', type: 'uint64' },
    { id: 7, name: 'raftAppliedIndex', type: 'uint64' },
    { id: 8, name: 'errors', type: 'string', isRepeated: true },
    { id: 9, name: 'dbSizeInUse', type: 'int64' },
    { id: 10, name: 'isLearner', type: 'bool' },
    { id: 11, name: 'storageVersion', type: 'string' },
    { id: 12, name: 'dbSizeQuota', type: 'int64' },
    { id: 13, name: 'downgradeInfo', type: 'etcdserverpb.DowngradeInfo' },
    { id: 1000, name: 'limits_backlogs', type: 'bool' },
    { id: 1100, name: 'isolates_users', type: 'bool' },
    { id: 1101, name: 'user_usages', type: 'etcdserverpb.UserUsage', isRepeated: true },
  ],
  'etcdserverpb.UserUsage': [
    { id: 1, name: 'users', type: 'string', isRepeated: true },
    { id: 2, name: 'bytes', type: 'int64' },
    { id: 3, name: 'keys', type: 'int64' },
    { id: 4, name: 'leases', type: 'int64' },
    { id: 5, name: 'bytes_max', type: 'int64' },
    { id: 6, name: 'keys_max', type: 'int64' },
    { id: 7, name: 'leases_max', type: 'int64' },
    { id: 8, name: 'store_percent', type: 'int64' },
  ],
  'etcdserverpb.DowngradeInfo': [
    { id: 1, name: 'enabled', type: 'bool' },
    { id: 2, name: 'targetVersion', type: 'string' },
  ],
  'etcdserverpb.AuthEnableRequest': [],
  'etcdserverpb.AuthDisableRequest': [],
  'etcdserverpb.AuthStatusRequest': [],
  'etcdserverpb.AuthenticateRequest': [
    { id: 1, name: 'name', type: 'string' },
    { id: 2, name: 'password', type: 'string' },
  ],
  'etcdserverpb.AuthUserAddRequest': [
    { id: 1, name: 'name', type: 'string' },
    { id: 2, name: 'password', type: 'string' },
    { id: 3, name: 'options', type: 'authpb.UserAddOptions' },
    { id: 4, name: 'hashedPassword', type: 'string' },
  ],
  'etcdserverpb.AuthUserGetRequest': [{ id: 1, name: 'name', type: 'string' }],
  'etcdserverpb.AuthUserDeleteRequest': [{ id: 1, name: 'name', type: 'string' }],
  'etcdserverpb.AuthUserChangePasswordRequest': [
    { id: 1, name: 'name', type: 'string' },
    { id: 2, name: 'password', type: 'string' },
    { id: 3, name: 'hashedPassword', type: 'string' },
  ],
  'etcdserverpb.AuthUserGrantRoleRequest': [
    { id: 1, name: 'user', type: 'string' },
    { id: 2, name: 'role', type: 'string' },
  ],
  'etcdserverpb.AuthUserRevokeRoleRequest': [
    { id: 1, name: 'name', type: 'string' },
    { id: 2, name: 'role', type: 'string' },
  ],
  'etcdserverpb.AuthRoleAddRequest': [{ id: 1, name: 'name', type: 'string' }],
  'etcdserverpb.AuthRoleGetRequest': [{ id: 1, name: 'role', type: 'string' }],
  'etcdserverpb.AuthUserListRequest': [],
  'etcdserverpb.AuthRoleListRequest': [],
  'etcdserverpb.AuthRoleDeleteRequest': [{ id: 1, name: 'role', type: 'string' }],
  'etcdserverpb.AuthRoleGrantPermissionRequest': [
    { id: 1, name: 'name', type: 'string' },
    { id: 2, name: 'perm', type: 'authpb.Permission' },
  ],
  'etcdserverpb.AuthRoleRevokePermissionRequest': [
    { id: 1, name: 'role', type: 'string' },
    { id: 2, name: 'key', type: 'bytes' },
    { id: 3, name: 'range_end', type: 'bytes' },
  ],
  'etcdserverpb.AuthEnableResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthDisableResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthStatusResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'enabled', type: 'bool' },
    { id: 3, name: 'authRevision', type: 'uint64' },
  ],
  'etcdserverpb.AuthenticateResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'token', type: 'string' },
  ],
  'etcdserverpb.AuthUserAddResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserGetResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'roles', type: 'string', isRepeated: true },
  ],
  'etcdserverpb.AuthUserDeleteResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserChangePasswordResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserGrantRoleResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthUserRevokeRoleResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleAddResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleGetResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'perm', type: 'authpb.Permission', isRepeated: true },
  ],
  'etcdserverpb.AuthRoleListResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'roles', type: 'string', isRepeated: true },
  ],
  'etcdserverpb.AuthUserListResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
    { id: 2, name: 'users', type: 'string', isRepeated: true },
  ],
  'etcdserverpb.AuthRoleDeleteResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleGrantPermissionResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.AuthRoleRevokePermissionResponse': [
    { id: 1, name: 'header', type: 'etcdserverpb.ResponseHeader' },
  ],
  'etcdserverpb.RangeStreamResponse': [
    { id: 1, name: 'range_response', type: 'etcdserverpb.RangeResponse' },
  ],
}

/** The values of each enum, by its full name. */
export const ENUMS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  'authpb.Permission.Type': { READ: 0, WRITE: 1, READWRITE: 2 },
  'mvccpb.Event.EventType': { PUT: 0, DELETE: 1 },
  'etcdserverpb.AlarmType': { NONE: 0, NOSPACE: 1, CORRUPT: 2 },
  'etcdserverpb.RangeRequest.SortOrder': { NONE: 0, ASCEND: 1, DESCEND: 2 },
  'etcdserverpb.RangeRequest.SortTarget': { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 },
  'etcdserverpb.Compare.CompareResult': { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 },
  'etcdserverpb.Compare.CompareTarget': { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 },
  'etcdserverpb.WatchCreateRequest.FilterType': { NOPUT: 0, NODELETE: 1 },
  'etcdserverpb.AlarmRequest.AlarmAction': { GET: 0, ACTIVATE: 1, DEACTIVATE: 2 },
  'etcdserverpb.DowngradeRequest.DowngradeAction': { VALIDATE: 0, ENABLE: 1, CANCEL: 2 },
}
