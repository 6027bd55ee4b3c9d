// Builds errors as Node throws them. A test compares them with those recorded on real volumes.

import { constants } from 'node:os'
import { getSystemErrorMap, getSystemErrorName } from 'node:util'

const KNOWN = getSystemErrorMap()

/**
 * @param name the system's name for the error, which Node may not know.
 * @param call the system call, where `write` stands for `writeSync` and `writev` for `writevSync`.
 * @param paths of a call that takes names.
 */
export function nodeError(name: string, call: string, ...paths: string[]): NodeJS.ErrnoException {
  const errno = -constants.errno[name as keyof typeof constants.errno]
  const number = getSystemErrorName(errno)
  const unnamed: [string, string] =
    call === 'write' ? ['UNKNOWN', 'unknown error'] : [number, number]
  const [code, text] = KNOWN.get(errno) ?? unnamed
  const syscall = call === 'writev' ? 'write' : call
  const subject = paths.map((one) => ` '${one}'`).join(' ->')
  return Object.assign(new Error(`${code}: ${text}, ${syscall}${subject}`), {
    errno,
    code,
    syscall,
  })
}
