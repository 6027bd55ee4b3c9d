import { execFile } from 'node:child_process'
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { buildNatsServer, buildPython, GO_BUILD, installNsqjs, makeOnce } from '../../build.ts'
import type { CommandLine } from '../../clients/clients.ts'
import { cacheFolder, interopFolder } from '../../folders.ts'

const SOURCES = join(interopFolder, 'partitions', 'clients')
const GO_FILES = ['go.mod', 'go.sum', 'main.go']
const BUILD_TIMEOUT_MS = 10 * 60_000

/** The third-party programs of a scenario. */
export interface Programs {
  readonly natsServer: string
  /** By the name of the client library. */
  readonly clients: Readonly<Record<string, CommandLine>>
}

/** @throws {ToolMissingError} without Go, Python or npm. */
export async function preparePrograms(): Promise<Programs> {
  // This also checks that Go is installed.
  const natsServer = await buildNatsServer()
  await installNsqjs()
  return {
    natsServer,
    clients: {
      'go-nsq': [await buildGoClient()],
      pynsq: [await buildPython(), join(SOURCES, 'pynsq_client.py')],
      nsqjs: [process.execPath, join(import.meta.dirname, 'nsqjs-client.js')],
    },
  }
}

/** It is a module of its own, so that changing it does not rebuild NSQ's programs. */
async function buildGoClient(): Promise<string> {
  const cwd = join(SOURCES, 'go')
  const hash = createHash('sha256').update(`${process.platform} ${process.arch}`)
  for (const name of GO_FILES) hash.update(await readFile(join(cwd, name)))
  const path = join(cacheFolder, `go-${hash.digest('hex').slice(0, 12)}`, 'partitions-client')
  return makeOnce(path, async (output) => {
    const args = [...GO_BUILD, '-o', output, '.']
    const env = { ...process.env, GOFLAGS: '-mod=readonly', CGO_ENABLED: '0' }
    await promisify(execFile)('go', args, { cwd, env, timeout: BUILD_TIMEOUT_MS })
  })
}
