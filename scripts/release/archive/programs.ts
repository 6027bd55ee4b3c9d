// Checks that a program runs on a machine that has only the system's libraries, and finds its licence.

import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import path from 'node:path'

/** glibc, libatomic, and libstdc++ with the libgcc_s that it needs itself. On macOS, the libraries of the system. */
const EVERYWHERE =
  /^(?:(?:linux-(?:vdso|gate)|(?:.*\/)?ld(?:-linux|64)|lib(?:c|m|dl|rt|pthread|atomic|stdc\+\+|gcc_s)\.so)|\/usr\/lib\/.*\.dylib$|\/System\/)/
/** From the folder of the binary: as in Node's downloads and images, then as in packages of it. */
const NODE_LICENCES = [
  '../LICENSE',
  '../share/doc/nodejs/LICENSE',
  '../share/doc/node/LICENSE',
  '../share/licenses/nodejs/LICENSE',
]
/** From Node's release schedule, by major version. */
const END_OF_LIFE: Readonly<Record<string, string>> = {
  26: '2029-04-30',
}
const OFFICIAL_NODE = 'Build the archive with the binary from https://nodejs.org/download'

/** @param listing the output of `ldd`, or of `otool -L`. Both indent the line of each library. */
export function uncommonLibrariesIn(listing: string): string[] {
  return Array.from(listing.matchAll(/^[ \t]+(\S+)/gm), ([, name]) => name!).filter(
    (name) => !EVERYWHERE.test(name),
  )
}

function requireSelfContained(program: string, advice: string): void {
  const [tool, ...flags] = process.platform === 'darwin' ? ['otool', '-L'] : ['ldd']
  const { status, stdout, stderr, error } = spawnSync(tool, [...flags, program], {
    encoding: 'utf8',
    env: { ...process.env, LC_ALL: 'C', LD_PRELOAD: undefined },
  })
  if (
    error === undefined &&
    /not a dynamic executable|statically linked|Not a valid dynamic/.test(stdout + stderr)
  )
    return
  if (status !== 0)
    throw new Error(
      `${tool} cannot list the libraries of ${program}: ${error?.message ?? stderr.trim()}`,
    )
  const uncommon = uncommonLibrariesIn(stdout)
  if (uncommon.length > 0) {
    throw new Error(
      `${program} needs ${uncommon.join(', ')}, but the archive must run with only glibc, libstdc++ and libatomic. ${advice}`,
    )
  }
}

/** The versions of Node and of the libraries inside it. @throws if it is not a Node. */
export function versionsOfNode(node: string): Readonly<Record<string, string>> & { node: string } {
  const print = ['--print', 'JSON.stringify(process.versions)']
  const { stdout, error } = spawnSync(node, print, { encoding: 'utf8', timeout: 30_000 })
  if (error !== undefined) throw new Error(`cannot run ${node}: ${error.message}`)
  if (!stdout.includes('"node":')) throw new Error(`${node} is not Node`)
  return JSON.parse(stdout) as { node: string }
}

/** @throws unless that version of Node still gets security fixes. */
export function requireSupported(version: string, today = new Date()): void {
  const end = END_OF_LIFE[version.split('.')[0]!]
  if (end === undefined)
    throw new Error(
      `Node ${version} is too old, or not known to have long-term support; use Node 26`,
    )
  if (today.toISOString().slice(0, 10) > end)
    throw new Error(`Node ${version} has had no security fixes since ${end}; use a later one`)
}

/** Returns the file with its licence, which also covers the libraries inside it. @throws if it cannot be shipped. */
export function checkNode(node: string): string {
  requireSelfContained(node, `${OFFICIAL_NODE}, in version 26.`)
  const licence = NODE_LICENCES.map((name) => path.join(path.dirname(node), name)).find(
    (file) => existsSync(file) && readFileSync(file, 'utf8').includes('Node.js is licensed'),
  )
  if (licence === undefined)
    throw new Error(
      `the LICENSE of ${node} is not installed, and must be shipped with it. ${OFFICIAL_NODE}.`,
    )
  return licence
}

/** Returns its version, and the file with its licence. @throws if it cannot be shipped. */
export function checkNatsServer(
  program: string,
  oldest: string,
): { version: string; licence: string } {
  const { stdout, error } = spawnSync(program, ['--version'], { encoding: 'utf8', timeout: 30_000 })
  if (error !== undefined) throw new Error(`cannot run ${program}: ${error.message}`)
  const version = /^nats-server: v(\S+)/.exec(stdout)?.[1]
  if (version === undefined) throw new Error(`${program} is not a nats-server`)
  if (version.localeCompare(oldest, 'en', { numeric: true }) < 0)
    throw new Error(`${program} must be ${oldest} or later, not ${version}`)
  const advice = 'Use the folder from https://nats.io/download.'
  requireSelfContained(program, advice)
  const licence = path.join(path.dirname(realpathSync(program)), 'LICENSE')
  if (!existsSync(licence))
    throw new Error(`${licence} is missing, and must be shipped with nats-server. ${advice}`)
  return { version, licence }
}
