/**
 * The commands in the Raft log, which are the only way to change replicated state, and the records
 * in which the database stores that state.
 *
 * Applying a command is a pure function of the state and the command. So a command contains
 * everything that the proposer has decided, such as ids, terms and remaining TTLs, but no time of
 * day.
 *
 * Generated from proto/command.proto by `npm run proto`; do not edit.
 */

import {
  type Codec,
  type Init,
  InvalidMessage,
  invalid,
  NO_BYTES,
  openReader,
  type Reader,
  readBytes,
  readInt53,
  readInt64,
  readString,
  readUint53,
  readUint64,
  Writer,
  writeBigint,
  writeNumber,
} from '../codec.js'
import { Permission } from './auth.js'
import {
  AlarmRequest,
  AuthDisableRequest,
  AuthEnableRequest,
  AuthRoleAddRequest,
  AuthRoleDeleteRequest,
  AuthRoleGrantPermissionRequest,
  AuthRoleRevokePermissionRequest,
  AuthUserAddRequest,
  AuthUserChangePasswordRequest,
  AuthUserDeleteRequest,
  AuthUserGrantRoleRequest,
  AuthUserRevokeRoleRequest,
  CompactionRequest,
  DeleteRangeRequest,
  LeaseCheckpointRequest,
  LeaseGrantRequest,
  PutRequest,
  TxnRequest,
} from './rpc.js'

/** Message `conclavepb.Command`. */
export interface Command {
  /**
   * Identifies the caller that waits for the result on the member `proposer`; 0 if none does. Ids
   * start at a random number whenever a member starts, so that it does not reuse them.
   */
  requestId: number
  /**
   * The user that the command is applied for, and the auth revision for which the user's token was
   * valid. Empty without a token.
   */
  username: string
  authRevision: number
  proposer: bigint
  /**
   * For commands about leases that a member proposes by itself: the last log index that it had
   * applied. They do not affect a lease that was granted later with the same id. 0 if a client sent
   * the command.
   */
  appliedIndex: number
  /** Whether a member proposed the command by itself. It then needs no permission. */
  isInternal: boolean
  put: PutRequest | undefined
  deleteRange: DeleteRangeRequest | undefined
  txn: TxnRequest | undefined
  compaction: CompactionRequest | undefined
  leaseGrant: LeaseGrantRequest | undefined
  leaseRevoke: LeaseRevoke | undefined
  leaseCheckpoint: LeaseCheckpointRequest | undefined
  alarm: AlarmRequest | undefined
  memberAttributes: MemberAttributes | undefined
  clusterVersion: ClusterVersion | undefined
  pipeline: PipelineBatch | undefined
  auth: AuthCommand | undefined
  application: ApplicationCommand | undefined
}
/** Codec for `conclavepb.Command`. */
export const Command: Codec<Command> = {
  name: 'conclavepb.Command',
  create(init: Init<Command> = {}): Command {
    return {
      requestId: init.requestId ?? 0,
      username: init.username ?? '',
      authRevision: init.authRevision ?? 0,
      proposer: init.proposer ?? 0n,
      appliedIndex: init.appliedIndex ?? 0,
      isInternal: init.isInternal ?? false,
      put: init.put && PutRequest.create(init.put),
      deleteRange: init.deleteRange && DeleteRangeRequest.create(init.deleteRange),
      txn: init.txn && TxnRequest.create(init.txn),
      compaction: init.compaction && CompactionRequest.create(init.compaction),
      leaseGrant: init.leaseGrant && LeaseGrantRequest.create(init.leaseGrant),
      leaseRevoke: init.leaseRevoke && LeaseRevoke.create(init.leaseRevoke),
      leaseCheckpoint: init.leaseCheckpoint && LeaseCheckpointRequest.create(init.leaseCheckpoint),
      alarm: init.alarm && AlarmRequest.create(init.alarm),
      memberAttributes: init.memberAttributes && MemberAttributes.create(init.memberAttributes),
      clusterVersion: init.clusterVersion && ClusterVersion.create(init.clusterVersion),
      pipeline: init.pipeline && PipelineBatch.create(init.pipeline),
      auth: init.auth && AuthCommand.create(init.auth),
      application: init.application && ApplicationCommand.create(init.application),
    }
  },
  encode(message: Init<Command>, w: Writer = Writer.create()): Writer {
    if (message.requestId) writeNumber(w.uint32(8), message.requestId)
    if (message.username) w.uint32(18).string(message.username)
    if (message.authRevision) writeNumber(w.uint32(24), message.authRevision)
    if (message.proposer) writeBigint(w.uint32(32), message.proposer)
    if (message.appliedIndex) writeNumber(w.uint32(40), message.appliedIndex)
    if (message.isInternal) w.uint32(48).bool(message.isInternal)
    if (message.put !== undefined) PutRequest.encode(message.put, w.uint32(82).fork()).ldelim()
    if (message.deleteRange !== undefined)
      DeleteRangeRequest.encode(message.deleteRange, w.uint32(90).fork()).ldelim()
    if (message.txn !== undefined) TxnRequest.encode(message.txn, w.uint32(98).fork()).ldelim()
    if (message.compaction !== undefined)
      CompactionRequest.encode(message.compaction, w.uint32(106).fork()).ldelim()
    if (message.leaseGrant !== undefined)
      LeaseGrantRequest.encode(message.leaseGrant, w.uint32(114).fork()).ldelim()
    if (message.leaseRevoke !== undefined)
      LeaseRevoke.encode(message.leaseRevoke, w.uint32(122).fork()).ldelim()
    if (message.leaseCheckpoint !== undefined)
      LeaseCheckpointRequest.encode(message.leaseCheckpoint, w.uint32(130).fork()).ldelim()
    if (message.alarm !== undefined)
      AlarmRequest.encode(message.alarm, w.uint32(138).fork()).ldelim()
    if (message.memberAttributes !== undefined)
      MemberAttributes.encode(message.memberAttributes, w.uint32(146).fork()).ldelim()
    if (message.clusterVersion !== undefined)
      ClusterVersion.encode(message.clusterVersion, w.uint32(154).fork()).ldelim()
    if (message.pipeline !== undefined)
      PipelineBatch.encode(message.pipeline, w.uint32(162).fork()).ldelim()
    if (message.auth !== undefined) AuthCommand.encode(message.auth, w.uint32(170).fork()).ldelim()
    if (message.application !== undefined)
      ApplicationCommand.encode(message.application, w.uint32(178).fork()).ldelim()
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: Command): Command {
    const reader = openReader(source, depth, 'conclavepb.Command')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: Command = into ?? {
        requestId: 0,
        username: '',
        authRevision: 0,
        proposer: 0n,
        appliedIndex: 0,
        isInternal: false,
        put: undefined,
        deleteRange: undefined,
        txn: undefined,
        compaction: undefined,
        leaseGrant: undefined,
        leaseRevoke: undefined,
        leaseCheckpoint: undefined,
        alarm: undefined,
        memberAttributes: undefined,
        clusterVersion: undefined,
        pipeline: undefined,
        auth: undefined,
        application: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.requestId = readUint53(reader)
            break
          case 18:
            message.username = readString(reader)
            break
          case 24:
            message.authRevision = readUint53(reader)
            break
          case 32:
            message.proposer = readUint64(reader)
            break
          case 40:
            message.appliedIndex = readUint53(reader)
            break
          case 48:
            message.isInternal = reader.bool()
            break
          case 82:
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.put = PutRequest.decode(reader, reader.size(), depth + 1, message.put)
            break
          case 90:
            message.put = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.deleteRange = DeleteRangeRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.deleteRange,
            )
            break
          case 98:
            message.put = undefined
            message.deleteRange = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.txn = TxnRequest.decode(reader, reader.size(), depth + 1, message.txn)
            break
          case 106:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.compaction = CompactionRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.compaction,
            )
            break
          case 114:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.leaseGrant = LeaseGrantRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.leaseGrant,
            )
            break
          case 122:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.leaseRevoke = LeaseRevoke.decode(
              reader,
              reader.size(),
              depth + 1,
              message.leaseRevoke,
            )
            break
          case 130:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.leaseCheckpoint = LeaseCheckpointRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.leaseCheckpoint,
            )
            break
          case 138:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.alarm = AlarmRequest.decode(reader, reader.size(), depth + 1, message.alarm)
            break
          case 146:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.memberAttributes = MemberAttributes.decode(
              reader,
              reader.size(),
              depth + 1,
              message.memberAttributes,
            )
            break
          case 154:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = undefined
            message.clusterVersion = ClusterVersion.decode(
              reader,
              reader.size(),
              depth + 1,
              message.clusterVersion,
            )
            break
          case 162:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.auth = undefined
            message.application = undefined
            message.pipeline = PipelineBatch.decode(
              reader,
              reader.size(),
              depth + 1,
              message.pipeline,
            )
            break
          case 170:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.application = undefined
            message.auth = AuthCommand.decode(reader, reader.size(), depth + 1, message.auth)
            break
          case 178:
            message.put = undefined
            message.deleteRange = undefined
            message.txn = undefined
            message.compaction = undefined
            message.leaseGrant = undefined
            message.leaseRevoke = undefined
            message.leaseCheckpoint = undefined
            message.alarm = undefined
            message.memberAttributes = undefined
            message.clusterVersion = undefined
            message.pipeline = undefined
            message.auth = undefined
            message.application = ApplicationCommand.decode(
              reader,
              reader.size(),
              depth + 1,
              message.application,
            )
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.Command', error)
    }
  },
}

/** A command for the state machine of a program that uses conclave/raft. Servers never propose one. */
export interface ApplicationCommand {
  data: Uint8Array
}
/** Codec for `conclavepb.ApplicationCommand`. */
export const ApplicationCommand: Codec<ApplicationCommand> = {
  name: 'conclavepb.ApplicationCommand',
  create(init: Init<ApplicationCommand> = {}): ApplicationCommand {
    return {
      data: init.data ?? NO_BYTES,
    }
  },
  encode(message: Init<ApplicationCommand>, w: Writer = Writer.create()): Writer {
    if (message.data?.length) w.uint32(10).bytes(message.data)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: ApplicationCommand,
  ): ApplicationCommand {
    const reader = openReader(source, depth, 'conclavepb.ApplicationCommand')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: ApplicationCommand = into ?? {
        data: NO_BYTES,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.data = readBytes(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.ApplicationCommand', error)
    }
  },
}

/** A change to users, roles or permissions. */
export interface AuthCommand {
  enable: AuthEnableRequest | undefined
  disable: AuthDisableRequest | undefined
  /** Contains the hash of the password, never the password. */
  userAdd: AuthUserAddRequest | undefined
  userDelete: AuthUserDeleteRequest | undefined
  /** Contains the hash of the password, never the password. */
  userChangePassword: AuthUserChangePasswordRequest | undefined
  userGrantRole: AuthUserGrantRoleRequest | undefined
  userRevokeRole: AuthUserRevokeRoleRequest | undefined
  roleAdd: AuthRoleAddRequest | undefined
  roleDelete: AuthRoleDeleteRequest | undefined
  roleGrantPermission: AuthRoleGrantPermissionRequest | undefined
  roleRevokePermission: AuthRoleRevokePermissionRequest | undefined
  login: Login | undefined
}
/** Codec for `conclavepb.AuthCommand`. */
export const AuthCommand: Codec<AuthCommand> = {
  name: 'conclavepb.AuthCommand',
  create(init: Init<AuthCommand> = {}): AuthCommand {
    return {
      enable: init.enable && AuthEnableRequest.create(init.enable),
      disable: init.disable && AuthDisableRequest.create(init.disable),
      userAdd: init.userAdd && AuthUserAddRequest.create(init.userAdd),
      userDelete: init.userDelete && AuthUserDeleteRequest.create(init.userDelete),
      userChangePassword:
        init.userChangePassword && AuthUserChangePasswordRequest.create(init.userChangePassword),
      userGrantRole: init.userGrantRole && AuthUserGrantRoleRequest.create(init.userGrantRole),
      userRevokeRole: init.userRevokeRole && AuthUserRevokeRoleRequest.create(init.userRevokeRole),
      roleAdd: init.roleAdd && AuthRoleAddRequest.create(init.roleAdd),
      roleDelete: init.roleDelete && AuthRoleDeleteRequest.create(init.roleDelete),
      roleGrantPermission:
        init.roleGrantPermission && AuthRoleGrantPermissionRequest.create(init.roleGrantPermission),
      roleRevokePermission:
        init.roleRevokePermission &&
        AuthRoleRevokePermissionRequest.create(init.roleRevokePermission),
      login: init.login && Login.create(init.login),
    }
  },
  encode(message: Init<AuthCommand>, w: Writer = Writer.create()): Writer {
    if (message.enable !== undefined)
      AuthEnableRequest.encode(message.enable, w.uint32(10).fork()).ldelim()
    if (message.disable !== undefined)
      AuthDisableRequest.encode(message.disable, w.uint32(18).fork()).ldelim()
    if (message.userAdd !== undefined)
      AuthUserAddRequest.encode(message.userAdd, w.uint32(26).fork()).ldelim()
    if (message.userDelete !== undefined)
      AuthUserDeleteRequest.encode(message.userDelete, w.uint32(34).fork()).ldelim()
    if (message.userChangePassword !== undefined)
      AuthUserChangePasswordRequest.encode(message.userChangePassword, w.uint32(42).fork()).ldelim()
    if (message.userGrantRole !== undefined)
      AuthUserGrantRoleRequest.encode(message.userGrantRole, w.uint32(50).fork()).ldelim()
    if (message.userRevokeRole !== undefined)
      AuthUserRevokeRoleRequest.encode(message.userRevokeRole, w.uint32(58).fork()).ldelim()
    if (message.roleAdd !== undefined)
      AuthRoleAddRequest.encode(message.roleAdd, w.uint32(66).fork()).ldelim()
    if (message.roleDelete !== undefined)
      AuthRoleDeleteRequest.encode(message.roleDelete, w.uint32(74).fork()).ldelim()
    if (message.roleGrantPermission !== undefined)
      AuthRoleGrantPermissionRequest.encode(
        message.roleGrantPermission,
        w.uint32(82).fork(),
      ).ldelim()
    if (message.roleRevokePermission !== undefined)
      AuthRoleRevokePermissionRequest.encode(
        message.roleRevokePermission,
        w.uint32(90).fork(),
      ).ldelim()
    if (message.login !== undefined) Login.encode(message.login, w.uint32(98).fork()).ldelim()
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: AuthCommand): AuthCommand {
    const reader = openReader(source, depth, 'conclavepb.AuthCommand')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: AuthCommand = into ?? {
        enable: undefined,
        disable: undefined,
        userAdd: undefined,
        userDelete: undefined,
        userChangePassword: undefined,
        userGrantRole: undefined,
        userRevokeRole: undefined,
        roleAdd: undefined,
        roleDelete: undefined,
        roleGrantPermission: undefined,
        roleRevokePermission: undefined,
        login: undefined,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.enable = AuthEnableRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.enable,
            )
            break
          case 18:
            message.enable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.disable = AuthDisableRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.disable,
            )
            break
          case 26:
            message.enable = undefined
            message.disable = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.userAdd = AuthUserAddRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.userAdd,
            )
            break
          case 34:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.userDelete = AuthUserDeleteRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.userDelete,
            )
            break
          case 42:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.userChangePassword = AuthUserChangePasswordRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.userChangePassword,
            )
            break
          case 50:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.userGrantRole = AuthUserGrantRoleRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.userGrantRole,
            )
            break
          case 58:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.userRevokeRole = AuthUserRevokeRoleRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.userRevokeRole,
            )
            break
          case 66:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.roleAdd = AuthRoleAddRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.roleAdd,
            )
            break
          case 74:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.roleDelete = AuthRoleDeleteRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.roleDelete,
            )
            break
          case 82:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleRevokePermission = undefined
            message.login = undefined
            message.roleGrantPermission = AuthRoleGrantPermissionRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.roleGrantPermission,
            )
            break
          case 90:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.login = undefined
            message.roleRevokePermission = AuthRoleRevokePermissionRequest.decode(
              reader,
              reader.size(),
              depth + 1,
              message.roleRevokePermission,
            )
            break
          case 98:
            message.enable = undefined
            message.disable = undefined
            message.userAdd = undefined
            message.userDelete = undefined
            message.userChangePassword = undefined
            message.userGrantRole = undefined
            message.userRevokeRole = undefined
            message.roleAdd = undefined
            message.roleDelete = undefined
            message.roleGrantPermission = undefined
            message.roleRevokePermission = undefined
            message.login = Login.decode(reader, reader.size(), depth + 1, message.login)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.AuthCommand', error)
    }
  },
}

/** Gives a user a token, once a member has verified the password. The members keep tokens in memory. */
export interface Login {
  name: string
  /** SHA-256 of the random part of the token, in hex. The log never contains the token itself. */
  tokenPrefix: string
  /** Auth revision at which the password was verified. */
  revision: number
}
/** Codec for `conclavepb.Login`. */
export const Login: Codec<Login> = {
  name: 'conclavepb.Login',
  create(init: Init<Login> = {}): Login {
    return {
      name: init.name ?? '',
      tokenPrefix: init.tokenPrefix ?? '',
      revision: init.revision ?? 0,
    }
  },
  encode(message: Init<Login>, w: Writer = Writer.create()): Writer {
    if (message.name) w.uint32(10).string(message.name)
    if (message.tokenPrefix) w.uint32(18).string(message.tokenPrefix)
    if (message.revision) writeNumber(w.uint32(24), message.revision)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: Login): Login {
    const reader = openReader(source, depth, 'conclavepb.Login')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: Login = into ?? {
        name: '',
        tokenPrefix: '',
        revision: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.name = readString(reader)
            break
          case 18:
            message.tokenPrefix = readString(reader)
            break
          case 24:
            message.revision = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.Login', error)
    }
  },
}

/** A user as it is stored in the database. */
export interface UserRecord {
  name: string
  /** bcrypt hash; empty for a user who cannot log in with a password. */
  passwordHash: Uint8Array
  hasNoPassword: boolean
  /** Sorted by their UTF-8 bytes. */
  roles: string[]
  /** Auth revision at which the user was added or last got a new password. Older tokens are invalid. */
  revision: number
}
/** Codec for `conclavepb.UserRecord`. */
export const UserRecord: Codec<UserRecord> = {
  name: 'conclavepb.UserRecord',
  create(init: Init<UserRecord> = {}): UserRecord {
    return {
      name: init.name ?? '',
      passwordHash: init.passwordHash ?? NO_BYTES,
      hasNoPassword: init.hasNoPassword ?? false,
      roles: init.roles ? [...init.roles] : [],
      revision: init.revision ?? 0,
    }
  },
  encode(message: Init<UserRecord>, w: Writer = Writer.create()): Writer {
    if (message.name) w.uint32(10).string(message.name)
    if (message.passwordHash?.length) w.uint32(18).bytes(message.passwordHash)
    if (message.hasNoPassword) w.uint32(24).bool(message.hasNoPassword)
    if (message.roles) for (const item of message.roles) w.uint32(34).string(item)
    if (message.revision) writeNumber(w.uint32(40), message.revision)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: UserRecord): UserRecord {
    const reader = openReader(source, depth, 'conclavepb.UserRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: UserRecord = into ?? {
        name: '',
        passwordHash: NO_BYTES,
        hasNoPassword: false,
        roles: [],
        revision: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.name = readString(reader)
            break
          case 18:
            message.passwordHash = readBytes(reader)
            break
          case 24:
            message.hasNoPassword = reader.bool()
            break
          case 34:
            message.roles.push(readString(reader))
            break
          case 40:
            message.revision = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.UserRecord', error)
    }
  },
}

/** A role as it is stored in the database. */
export interface RoleRecord {
  name: string
  /** Sorted by key. */
  permissions: Permission[]
}
/** Codec for `conclavepb.RoleRecord`. */
export const RoleRecord: Codec<RoleRecord> = {
  name: 'conclavepb.RoleRecord',
  create(init: Init<RoleRecord> = {}): RoleRecord {
    return {
      name: init.name ?? '',
      permissions: init.permissions?.map((item) => Permission.create(item)) ?? [],
    }
  },
  encode(message: Init<RoleRecord>, w: Writer = Writer.create()): Writer {
    if (message.name) w.uint32(10).string(message.name)
    if (message.permissions)
      for (const item of message.permissions) Permission.encode(item, w.uint32(18).fork()).ldelim()
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: RoleRecord): RoleRecord {
    const reader = openReader(source, depth, 'conclavepb.RoleRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: RoleRecord = into ?? {
        name: '',
        permissions: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.name = readString(reader)
            break
          case 18:
            message.permissions.push(Permission.decode(reader, reader.size(), depth + 1))
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.RoleRecord', error)
    }
  },
}

/** Whether authentication is enabled, as it is stored in the database. */
export interface AuthStateRecord {
  isEnabled: boolean
  /** Incremented with each change to users, roles and permissions. */
  revision: number
}
/** Codec for `conclavepb.AuthStateRecord`. */
export const AuthStateRecord: Codec<AuthStateRecord> = {
  name: 'conclavepb.AuthStateRecord',
  create(init: Init<AuthStateRecord> = {}): AuthStateRecord {
    return {
      isEnabled: init.isEnabled ?? false,
      revision: init.revision ?? 0,
    }
  },
  encode(message: Init<AuthStateRecord>, w: Writer = Writer.create()): Writer {
    if (message.isEnabled) w.uint32(8).bool(message.isEnabled)
    if (message.revision) writeNumber(w.uint32(16), message.revision)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: AuthStateRecord,
  ): AuthStateRecord {
    const reader = openReader(source, depth, 'conclavepb.AuthStateRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: AuthStateRecord = into ?? {
        isEnabled: false,
        revision: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.isEnabled = reader.bool()
            break
          case 16:
            message.revision = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.AuthStateRecord', error)
    }
  },
}

/**
 * Consecutive writes of one session. Writes that have already been applied are skipped. If a
 * sequence number is missing before the batch, none of its writes is applied.
 */
export interface PipelineBatch {
  /** Id of the session's lease. */
  session: bigint
  /**
   * Index of the log entry that granted the lease. Distinguishes the session from a later lease
   * with the same id.
   */
  grantedIndex: number
  /** The client has received the answers up to this sequence number, so they can be deleted. */
  acknowledged: number
  /** Sequence number of the first call. The numbers of the other calls follow without a gap. */
  first: number
  /** Encoded PipelineCalls. */
  calls: Uint8Array[]
}
/** Codec for `conclavepb.PipelineBatch`. */
export const PipelineBatch: Codec<PipelineBatch> = {
  name: 'conclavepb.PipelineBatch',
  create(init: Init<PipelineBatch> = {}): PipelineBatch {
    return {
      session: init.session ?? 0n,
      grantedIndex: init.grantedIndex ?? 0,
      acknowledged: init.acknowledged ?? 0,
      first: init.first ?? 0,
      calls: init.calls ? [...init.calls] : [],
    }
  },
  encode(message: Init<PipelineBatch>, w: Writer = Writer.create()): Writer {
    if (message.session) writeBigint(w.uint32(8), message.session)
    if (message.grantedIndex) writeNumber(w.uint32(16), message.grantedIndex)
    if (message.acknowledged) writeNumber(w.uint32(24), message.acknowledged)
    if (message.first) writeNumber(w.uint32(32), message.first)
    if (message.calls) for (const item of message.calls) w.uint32(42).bytes(item)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: PipelineBatch,
  ): PipelineBatch {
    const reader = openReader(source, depth, 'conclavepb.PipelineBatch')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: PipelineBatch = into ?? {
        session: 0n,
        grantedIndex: 0,
        acknowledged: 0,
        first: 0,
        calls: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.session = readInt64(reader)
            break
          case 16:
            message.grantedIndex = readUint53(reader)
            break
          case 24:
            message.acknowledged = readUint53(reader)
            break
          case 32:
            message.first = readUint53(reader)
            break
          case 42:
            message.calls.push(readBytes(reader))
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.PipelineBatch', error)
    }
  },
}

/** A session as it is stored in the database, under the id of its lease. */
export interface SessionRecord {
  grantedIndex: number
  /** Sequence number of the last write that has been applied. */
  applied: number
  /** Answers up to this sequence number have been deleted. */
  acknowledged: number
}
/** Codec for `conclavepb.SessionRecord`. */
export const SessionRecord: Codec<SessionRecord> = {
  name: 'conclavepb.SessionRecord',
  create(init: Init<SessionRecord> = {}): SessionRecord {
    return {
      grantedIndex: init.grantedIndex ?? 0,
      applied: init.applied ?? 0,
      acknowledged: init.acknowledged ?? 0,
    }
  },
  encode(message: Init<SessionRecord>, w: Writer = Writer.create()): Writer {
    if (message.grantedIndex) writeNumber(w.uint32(8), message.grantedIndex)
    if (message.applied) writeNumber(w.uint32(16), message.applied)
    if (message.acknowledged) writeNumber(w.uint32(24), message.acknowledged)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: SessionRecord,
  ): SessionRecord {
    const reader = openReader(source, depth, 'conclavepb.SessionRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: SessionRecord = into ?? {
        grantedIndex: 0,
        applied: 0,
        acknowledged: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.grantedIndex = readUint53(reader)
            break
          case 16:
            message.applied = readUint53(reader)
            break
          case 24:
            message.acknowledged = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.SessionRecord', error)
    }
  },
}

/** Answers to consecutive writes as they are stored in the database. Each is a PipelineAnswer. */
export interface AnswersRecord {
  first: number
  answers: Uint8Array[]
}
/** Codec for `conclavepb.AnswersRecord`. */
export const AnswersRecord: Codec<AnswersRecord> = {
  name: 'conclavepb.AnswersRecord',
  create(init: Init<AnswersRecord> = {}): AnswersRecord {
    return {
      first: init.first ?? 0,
      answers: init.answers ? [...init.answers] : [],
    }
  },
  encode(message: Init<AnswersRecord>, w: Writer = Writer.create()): Writer {
    if (message.first) writeNumber(w.uint32(8), message.first)
    if (message.answers) for (const item of message.answers) w.uint32(18).bytes(item)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: AnswersRecord,
  ): AnswersRecord {
    const reader = openReader(source, depth, 'conclavepb.AnswersRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: AnswersRecord = into ?? {
        first: 0,
        answers: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.first = readUint53(reader)
            break
          case 18:
            message.answers.push(readBytes(reader))
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.AnswersRecord', error)
    }
  },
}

/** Message `conclavepb.LeaseRevoke`. */
export interface LeaseRevoke {
  ID: bigint
  /**
   * Term of the leader that noticed that the lease had expired. The command is rejected if the log
   * entry has a different term. 0 if a client revoked the lease.
   */
  leaderTerm: number
}
/** Codec for `conclavepb.LeaseRevoke`. */
export const LeaseRevoke: Codec<LeaseRevoke> = {
  name: 'conclavepb.LeaseRevoke',
  create(init: Init<LeaseRevoke> = {}): LeaseRevoke {
    return {
      ID: init.ID ?? 0n,
      leaderTerm: init.leaderTerm ?? 0,
    }
  },
  encode(message: Init<LeaseRevoke>, w: Writer = Writer.create()): Writer {
    if (message.ID) writeBigint(w.uint32(8), message.ID)
    if (message.leaderTerm) writeNumber(w.uint32(16), message.leaderTerm)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: LeaseRevoke): LeaseRevoke {
    const reader = openReader(source, depth, 'conclavepb.LeaseRevoke')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: LeaseRevoke = into ?? {
        ID: 0n,
        leaderTerm: 0,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.ID = readInt64(reader)
            break
          case 16:
            message.leaderTerm = readUint53(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.LeaseRevoke', error)
    }
  },
}

/** A member's name and client URLs, which it proposes itself. */
export interface MemberAttributes {
  memberId: bigint
  name: string
  clientUrls: string[]
}
/** Codec for `conclavepb.MemberAttributes`. */
export const MemberAttributes: Codec<MemberAttributes> = {
  name: 'conclavepb.MemberAttributes',
  create(init: Init<MemberAttributes> = {}): MemberAttributes {
    return {
      memberId: init.memberId ?? 0n,
      name: init.name ?? '',
      clientUrls: init.clientUrls ? [...init.clientUrls] : [],
    }
  },
  encode(message: Init<MemberAttributes>, w: Writer = Writer.create()): Writer {
    if (message.memberId) writeBigint(w.uint32(8), message.memberId)
    if (message.name) w.uint32(18).string(message.name)
    if (message.clientUrls) for (const item of message.clientUrls) w.uint32(26).string(item)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: MemberAttributes,
  ): MemberAttributes {
    const reader = openReader(source, depth, 'conclavepb.MemberAttributes')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: MemberAttributes = into ?? {
        memberId: 0n,
        name: '',
        clientUrls: [],
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.memberId = readUint64(reader)
            break
          case 18:
            message.name = readString(reader)
            break
          case 26:
            message.clientUrls.push(readString(reader))
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.MemberAttributes', error)
    }
  },
}

/** Message `conclavepb.ClusterVersion`. */
export interface ClusterVersion {
  version: string
}
/** Codec for `conclavepb.ClusterVersion`. */
export const ClusterVersion: Codec<ClusterVersion> = {
  name: 'conclavepb.ClusterVersion',
  create(init: Init<ClusterVersion> = {}): ClusterVersion {
    return {
      version: init.version ?? '',
    }
  },
  encode(message: Init<ClusterVersion>, w: Writer = Writer.create()): Writer {
    if (message.version) w.uint32(10).string(message.version)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: ClusterVersion,
  ): ClusterVersion {
    const reader = openReader(source, depth, 'conclavepb.ClusterVersion')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: ClusterVersion = into ?? {
        version: '',
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 10:
            message.version = readString(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.ClusterVersion', error)
    }
  },
}

/** A member of the cluster, as it is stored in the database and sent in a ConfigChange. */
export interface MemberRecord {
  ID: bigint
  name: string
  peerUrls: string[]
  clientUrls: string[]
  isLearner: boolean
}
/** Codec for `conclavepb.MemberRecord`. */
export const MemberRecord: Codec<MemberRecord> = {
  name: 'conclavepb.MemberRecord',
  create(init: Init<MemberRecord> = {}): MemberRecord {
    return {
      ID: init.ID ?? 0n,
      name: init.name ?? '',
      peerUrls: init.peerUrls ? [...init.peerUrls] : [],
      clientUrls: init.clientUrls ? [...init.clientUrls] : [],
      isLearner: init.isLearner ?? false,
    }
  },
  encode(message: Init<MemberRecord>, w: Writer = Writer.create()): Writer {
    if (message.ID) writeBigint(w.uint32(8), message.ID)
    if (message.name) w.uint32(18).string(message.name)
    if (message.peerUrls) for (const item of message.peerUrls) w.uint32(26).string(item)
    if (message.clientUrls) for (const item of message.clientUrls) w.uint32(34).string(item)
    if (message.isLearner) w.uint32(40).bool(message.isLearner)
    return w
  },
  decode(
    source: Reader | Uint8Array,
    length?: number,
    depth = 0,
    into?: MemberRecord,
  ): MemberRecord {
    const reader = openReader(source, depth, 'conclavepb.MemberRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: MemberRecord = into ?? {
        ID: 0n,
        name: '',
        peerUrls: [],
        clientUrls: [],
        isLearner: false,
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.ID = readUint64(reader)
            break
          case 18:
            message.name = readString(reader)
            break
          case 26:
            message.peerUrls.push(readString(reader))
            break
          case 34:
            message.clientUrls.push(readString(reader))
            break
          case 40:
            message.isLearner = reader.bool()
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.MemberRecord', error)
    }
  },
}

/** A lease as it is stored in the database. */
export interface LeaseRecord {
  ID: bigint
  ttlSeconds: number
  /** Remaining time at the last checkpoint; 0 for the full TTL. */
  remainingSeconds: number
  /**
   * Index of the log entry that granted the lease. Distinguishes it from a later lease with the
   * same id.
   */
  grantedIndex: number
  /**
   * User who granted the lease; empty without authentication. Other users cannot use the lease as
   * the session of a pipeline.
   */
  username: string
}
/** Codec for `conclavepb.LeaseRecord`. */
export const LeaseRecord: Codec<LeaseRecord> = {
  name: 'conclavepb.LeaseRecord',
  create(init: Init<LeaseRecord> = {}): LeaseRecord {
    return {
      ID: init.ID ?? 0n,
      ttlSeconds: init.ttlSeconds ?? 0,
      remainingSeconds: init.remainingSeconds ?? 0,
      grantedIndex: init.grantedIndex ?? 0,
      username: init.username ?? '',
    }
  },
  encode(message: Init<LeaseRecord>, w: Writer = Writer.create()): Writer {
    if (message.ID) writeBigint(w.uint32(8), message.ID)
    if (message.ttlSeconds) writeNumber(w.uint32(16), message.ttlSeconds)
    if (message.remainingSeconds) writeNumber(w.uint32(24), message.remainingSeconds)
    if (message.grantedIndex) writeNumber(w.uint32(32), message.grantedIndex)
    if (message.username) w.uint32(42).string(message.username)
    return w
  },
  decode(source: Reader | Uint8Array, length?: number, depth = 0, into?: LeaseRecord): LeaseRecord {
    const reader = openReader(source, depth, 'conclavepb.LeaseRecord')
    try {
      const end = length === undefined ? reader.len : reader.pos + length
      if (end > reader.len) throw new InvalidMessage('the message is cut off')
      const message: LeaseRecord = into ?? {
        ID: 0n,
        ttlSeconds: 0,
        remainingSeconds: 0,
        grantedIndex: 0,
        username: '',
      }
      while (reader.pos < end) {
        const tag = reader.tag()
        switch (tag) {
          case 8:
            message.ID = readInt64(reader)
            break
          case 16:
            message.ttlSeconds = readInt53(reader)
            break
          case 24:
            message.remainingSeconds = readInt53(reader)
            break
          case 32:
            message.grantedIndex = readUint53(reader)
            break
          case 42:
            message.username = readString(reader)
            break
          default:
            if (tag < 8) throw new InvalidMessage('field number 0')
            reader.skipType(tag & 7, 0, tag >>> 3)
        }
      }
      if (reader.pos !== end) throw new InvalidMessage('a field runs past the end of its message')
      return message
    } catch (error) {
      throw invalid('conclavepb.LeaseRecord', error)
    }
  },
}
