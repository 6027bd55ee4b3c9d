// Real nodes behind a load balancer, with the users that `tsq cluster init` generates.

import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'

import { NatsCluster, NsqdProcess, scriptOf, TempFolder, until } from '@tsq/testing'
import { TestPostgres } from '@tsq/testing/postgres'
import { Pool } from 'pg'
import type { Traits } from 'tsq/testing'

import { startLoadBalancer } from '../any-node/load-balancer.ts'

export const PATIENT = { timeoutMs: 60_000, everyMs: 50 }

export interface Site extends Traits {
  readonly httpAddress: string
  readonly tcpAddress: string
  readonly secrets: Readonly<Record<'app' | 'admin', string>>
  readonly postgresUrl: string
  readonly db: Pool
  readonly nodes: readonly NsqdProcess[]
}

/** Starts one node, or with `natsServer` a cluster of three. They end with the test. */
export async function startSite(t: TestContext, natsServer?: string): Promise<Site> {
  const cleanup: (() => unknown)[] = []
  t.after(async () => {
    for (const end of cleanup.toReversed()) await end()
  })
  const keep = <T extends AsyncDisposable>(resource: T): T => {
    cleanup.push(() => resource[Symbol.asyncDispose]())
    return resource
  }
  const newFolder = (): TempFolder => {
    const folder = new TempFolder('contract')
    cleanup.push(() => folder[Symbol.dispose]())
    return folder
  }

  const { usersFile, secrets } = await generateUsers(newFolder())
  const nats = natsServer === undefined ? undefined : keep(await NatsCluster.start(natsServer))
  const nodes: NsqdProcess[] = []
  for (const id of nats === undefined ? [1] : [1, 2, 3]) {
    const flags = [`--node-id=${id}`, '--http-auth', `--auth-users-file=${usersFile}`]
    if (nats !== undefined)
      flags.push(`--replicate-to=${nats.urls.join()}`, '--replicate-assume-synced')
    const node = keep(await NsqdProcess.start({ flags, killsOnDispose: true }))
    const isReady = async (): Promise<boolean> =>
      (await node.request('GET', '/ready')).status === 200
    await until('the node is ready', isReady, PATIENT)
    nodes.push(node)
  }
  const balance = async (port: 'httpAddress' | 'tcpAddress'): Promise<string> => {
    const addresses = nodes.map((node) => node[port])
    return keep(await startLoadBalancer(newFolder(), addresses)).address
  }
  const { url: postgresUrl } = keep(await TestPostgres.start())
  const db = new Pool({ connectionString: postgresUrl })
  // The pool does not wait for its connections to close, so the server's shutdown may still reach them.
  cleanup.push(() => db.on('error', () => {}).end())
  return {
    layout: nats === undefined ? 'one node' : 'partitioned',
    // A new cluster moves partitions to balance them, even while no node fails.
    hasFaults: nats !== undefined,
    httpAddress: await balance('httpAddress'),
    tcpAddress: await balance('tcpAddress'),
    secrets,
    postgresUrl,
    db,
    nodes,
  }
}

async function generateUsers(folder: TempFolder) {
  writeFileSync(folder.at('tsq.tgz'), gzipSync(''))
  const hosts = ['192.0.2.1', '192.0.2.2', '192.0.2.3']
  const args = [scriptOf('tsq'), 'cluster', 'init', '--package=tsq.tgz', '--disk=20GB', ...hosts]
  await promisify(execFile)(process.execPath, args, { cwd: folder.path })
  const secretOf = (user: string): string =>
    readFileSync(folder.at(`tsq-cluster/${user}/secret`), 'utf8').trim()
  return {
    usersFile: folder.at('tsq-cluster/users.toml'),
    secrets: { app: secretOf('app'), admin: secretOf('admin') },
  }
}
