/** The errors of etcd's v2 API. */

/** Code, HTTP status and message of each error. */
const ERRORS = {
  keyNotFound: [100, 404, 'Key not found'],
  compareFailed: [101, 412, 'Compare failed'],
  notFile: [102, 403, 'Not a file'],
  notDirectory: [104, 400, 'Not a directory'],
  keyExists: [105, 412, 'Key already exists'],
  rootReadOnly: [107, 400, 'Root is read only'],
  directoryNotEmpty: [108, 403, 'Directory not empty'],
  unauthorized: [110, 401, 'The request requires user authentication'],
  prevValueRequired: [201, 400, 'PrevValue is Required in POST form'],
  invalidTtl: [202, 400, 'The given TTL in POST form is not a number'],
  invalidIndex: [203, 400, 'The given index in POST form is not a number'],
  refused: [110, 403, 'The user may not make this write'],
  invalidField: [209, 400, 'Invalid field'],
  invalidForm: [210, 400, 'Invalid POST form'],
  refreshWithValue: [211, 400, 'Value provided on refresh'],
  refreshWithoutTtl: [212, 400, 'A TTL must be provided on refresh'],
  internal: [300, 500, 'Raft Internal Error'],
  historyCleared: [401, 400, 'The event in requested index is outdated and cleared'],
} as const

/** A rejected v2 request. */
export class V2Error extends Error {
  readonly errorCode: number
  readonly httpStatus: number

  /**
   * @param detail the `cause` in the response, such as a path.
   * @param index revision of the store; 0 if the request has not read it.
   */
  constructor(
    name: keyof typeof ERRORS,
    readonly detail: string,
    readonly index = 0,
  ) {
    const [errorCode, httpStatus, message] = ERRORS[name]
    super(message)
    this.errorCode = errorCode
    this.httpStatus = httpStatus
  }
}
