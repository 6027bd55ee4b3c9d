// Preloaded into a release's process: kills it right before it writes, to a file or a socket, text that matches the
// `pattern` in this module's URL. That stops it between two steps that are otherwise a millisecond apart.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'

const pattern = new RegExp(new URL(import.meta.url).searchParams.get('pattern')!)

/** @param index of the argument that has the data, or a list of its parts. */
function watch(owner: object, method: string, index: number): void {
  const write = Reflect.get(owner, method) as (...args: unknown[]) => unknown
  Reflect.set(owner, method, function (this: unknown, ...args: unknown[]) {
    const parts = [args[index]].flat().map((part) => Buffer.from(part as Uint8Array))
    if (pattern.test(Buffer.concat(parts).toString('latin1'))) process.kill(process.pid, 'SIGKILL')
    return write.apply(this, args)
  })
}

watch(fs, 'writeSync', 1)
watch(fs, 'writevSync', 1)
watch(Socket.prototype, 'write', 0)
syncBuiltinESMExports()
