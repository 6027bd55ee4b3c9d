// Usage: node failing-calls.js <fault>, in an empty folder and a private mount namespace.
// Mounts a volume, causes the fault, makes each file call, and prints the errors as JSON.

import { execSync } from 'node:child_process'
import fs from 'node:fs'
import { promisify } from 'node:util'

import { FAULTS } from './faults.ts'

const BYTES = Buffer.alloc(256 * 1024, 1)

/** Each call has a folder of its own, with a subfolder and an open file named `old`. */
const CALLS: Readonly<Record<string, (at: string, descriptor: number) => unknown>> = {
  'openSync to read': (at) => fs.openSync(`${at}/old`, 'r'),
  'openSync to create': (at) => fs.openSync(`${at}/new`, 'a+'),
  'promises.open to create': async (at) => (await fs.promises.open(`${at}/new`, 'w')).close(),
  statSync: (at) => fs.statSync(`${at}/old`),
  statfsSync: (at) => fs.statfsSync(`${at}/old`),
  fstatSync: (_, descriptor) => fs.fstatSync(descriptor),
  readdirSync: (at) => fs.readdirSync(`${at}/folder`),
  readFileSync: (at) => fs.readFileSync(`${at}/old`),
  readSync: (_, descriptor) => fs.readSync(descriptor, Buffer.alloc(1), 0, 1, 0),
  read: (_, descriptor) => promisify(fs.read)(descriptor, Buffer.alloc(1), 0, 1, 0),
  // The first write may be short instead of failing.
  writeSync: (_, descriptor) => [1, 2].map(() => fs.writeSync(descriptor, BYTES)),
  writevSync: (_, descriptor) => [1, 2].map(() => fs.writevSync(descriptor, [BYTES, BYTES])),
  fdatasyncSync: (_, descriptor) => fs.fdatasyncSync(dirty(descriptor)),
  fdatasync: (_, descriptor) => promisify(fs.fdatasync)(dirty(descriptor)),
  fsyncSync: (_, descriptor) => fs.fsyncSync(dirty(descriptor)),
  mkdirSync: (at) => fs.mkdirSync(`${at}/new`),
  'mkdirSync, recursive': (at) => fs.mkdirSync(`${at}/new`, { recursive: true }),
  'promises.mkdir, recursive': (at) => fs.promises.mkdir(`${at}/new`, { recursive: true }),
  linkSync: (at) => fs.linkSync(`${at}/old`, `${at}/new`),
  renameSync: (at) => fs.renameSync(`${at}/old`, `${at}/new`),
  // These free space, so they come last.
  ftruncateSync: (_, descriptor) => fs.ftruncateSync(descriptor, 0),
  unlinkSync: (at) => fs.unlinkSync(`${at}/old`),
  rmSync: (at) => fs.rmSync(`${at}/old`, { force: true }),
  'rmSync, recursive': (at) => fs.rmSync(`${at}/folder`, { recursive: true, force: true }),
  'rm, recursive': (at) => promisify(fs.rm)(`${at}/folder`, { recursive: true, force: true }),
  closeSync: (_, descriptor) => fs.closeSync(descriptor),
}

/** Gives a sync something to write, if the volume still takes that. */
function dirty(descriptor: number): number {
  try {
    fs.writeSync(descriptor, BYTES)
  } catch {
    // The errors of writes are recorded separately.
  }
  return descriptor
}

const { mount, strike } = FAULTS[process.argv[2]!]!
execSync(`mkdir data && ${mount}`, { stdio: 'pipe' })
const prepared = Object.entries(CALLS).map(([name, call], i) => {
  const at = `data/${i}`
  fs.mkdirSync(`${at}/folder`, { recursive: true })
  fs.writeFileSync(`${at}/old`, Buffer.alloc(4_096))
  return { name, call, at, descriptor: fs.openSync(`${at}/old`, 'a+') }
})
execSync(`sync -f data; ${strike}`, { stdio: 'pipe' })

const errors: Record<string, unknown> = {}
for (const { name, call, at, descriptor } of prepared) {
  try {
    await call(at, descriptor)
  } catch (error) {
    const { code, errno, syscall, message } = error as NodeJS.ErrnoException
    errors[name] = [code, errno, syscall, message.replaceAll(`${at}/`, '')]
  }
}
console.log(JSON.stringify(errors))
