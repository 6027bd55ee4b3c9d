// Classifies the errors of file calls. A separate entry point, `@tsq/protocol/system-errors`, since
// it needs Node.js.
//
// An error's `code` is not enough. Node has no name for some numbers, among them `EDQUOT` and
// `ESTALE`: their code is `UNKNOWN` or `Unknown system error -122`, depending on the call.

import { constants } from 'node:os'

const UNNAMED_CODE = /^(?:UNKNOWN|Unknown system error -\d+|)$/
const UNNAMED_TEXT = /^(?:UNKNOWN|Unknown system error -\d+): [^,]*/
/** Most errors of `rmSync` have no code or number, only the C library's text. */
const ONLY_TEXT = /^\w*, Unknown error: ([^']*[^' ])/

const NAMES = new Map(Object.entries(constants.errno).map(([name, errno]) => [-errno, name]))
const TEXTS: Readonly<Record<string, string>> = {
  EDQUOT: 'disk quota exceeded',
  EIO: 'input/output error',
  ENOSPC: 'no space left on device',
  EROFS: 'read-only file system',
  ESTALE: 'stale file handle',
}

function fieldsOf(error: unknown): Partial<NodeJS.ErrnoException> {
  return Object(error) as Partial<NodeJS.ErrnoException>
}

/** The system's name for an error, such as `EDQUOT`; undefined if the error has no code. */
export function errorCodeOf(error: unknown): string | undefined {
  const { code, errno = 0, message = '' } = fieldsOf(error)
  if (code === undefined || !UNNAMED_CODE.test(code)) return code
  const text = ONLY_TEXT.exec(message)?.[1]?.toLowerCase()
  return NAMES.get(errno) ?? Object.keys(TEXTS).find((name) => TEXTS[name] === text) ?? code
}

/** Corrects the code and message of an error that Node could not name. Returns the same error. */
export function named<T>(error: T): T {
  const fields = fieldsOf(error)
  const code = errorCodeOf(error)
  if (code === undefined || code === fields.code) return error
  const text = `${code}: ${TEXTS[code] ?? 'system error'}`
  const { message = '', syscall } = fields
  fields.code = code
  fields.message = message.replace(UNNAMED_TEXT, text).replace(ONLY_TEXT, `${text}, ${syscall}`)
  return error
}

/** Whether the volume works, but it or a quota is full. */
export function isFull(error: unknown): boolean {
  return errorCodeOf(error) === 'ENOSPC' || isOverQuota(error)
}

export function isOverQuota(error: unknown): boolean {
  return errorCodeOf(error) === 'EDQUOT'
}

export function isReadOnly(error: unknown): boolean {
  return errorCodeOf(error) === 'EROFS'
}

/** Whether the device has failed, or its file system has shut down. */
export function isDeviceFailure(error: unknown): boolean {
  return errorCodeOf(error) === 'EIO'
}

/** This does not prove that a file is gone, since a detached volume gives the error for every name. */
export function isMissing(error: unknown): boolean {
  return errorCodeOf(error) === 'ENOENT'
}

/** Whether the error is a temporary lack of descriptors or memory. */
export function isShortage(error: unknown): boolean {
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'EAGAIN'].includes(errorCodeOf(error) ?? '')
}

/** Whether the call that failed was a sync, so that earlier writes may not be on the device. */
export function isFromSync(error: unknown): boolean {
  return ['fsync', 'fdatasync'].includes(fieldsOf(error).syscall ?? '')
}

/** Whether the call that failed may have needed an inode or a folder entry. */
export function isFromNewName(error: unknown): boolean {
  return ['open', 'mkdir', 'rename'].includes(fieldsOf(error).syscall ?? '')
}
