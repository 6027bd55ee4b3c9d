// The rows that need real processes: several nodes, and a login.

import { writeFileSync } from 'node:fs'

import { hashPassword } from '@tsq/daemon'
import { findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'
import { Admin, Queue } from 'tsq'

import { HOUR_MS, orRejected, type Scenario } from '../side.ts'

const PATIENT = { timeoutMs: 120_000, everyMs: 100 }

/** Adds a job with the right password, and then with a wrong one. */
const logIn = async (add: (password: string) => Promise<unknown>): Promise<unknown[]> => [
  await add('secret').then(() => 'ok'),
  await orRejected(add('wrong'), /WRONGPASS|AUTH|401|403/),
]

const start = (...flags: string[]): Promise<NsqdProcess> =>
  NsqdProcess.start({
    killsOnDispose: true,
    flags: ['--broadcast-address=127.0.0.1', ...flags],
  })

export const WITH_PROCESSES: readonly Scenario[] = [
  {
    // The rate holds for two nodes together.
    row: '`limiter: { max: 10, duration: 5000 }`',
    says: '`rate: ',
    options: { rate: '2/h' },
    async play(side) {
      return side.call({
        bullmq: async () => {
          await side.addAll(['a', 'b', 'c', 'd', 'e', 'f'])
          for (let i = 0; i < 2; i++)
            await side.work({ bullmqOptions: { limiter: { max: 2, duration: HOUR_MS } } })
          return (await side.started(2)).length
        },
        tsq: async ({ options }) => {
          const seed = `127.0.0.1:${await findFreePort()}`
          await using first = await start('--node-id=1', `--gossip-address=${seed}`)
          await using second = await start(
            '--node-id=2',
            '--gossip-address=127.0.0.1:0',
            `--gossip-join=${seed}`,
          )
          const admin = new Admin({ lookupd: first.httpAddress })
          await until(
            'the nodes have met',
            async () => (await admin.declare('jobs', 'workers')).nodes.length === 2,
          ).finally(() => admin.close())
          await using queue = new Queue('jobs', { ...options, connection: first.httpAddress })
          await queue.ready()
          for (const [i, node] of [first, second].entries())
            for (let n = 0; n < 3; n++) await node.publish('jobs', `"node ${i}"`)
          queue.work(({ data }) => side.runs.push(data), { concurrency: 10 })
          await until(
            'both nodes have delivered',
            async () => new Set(side.runs).size === 2 && (await queue.counts()).running === 0,
            PATIENT,
          )
          return side.runs.length
        },
      })
    },
    both: 2,
  },
  {
    row: 'A Redis password',
    says: '`authSecret`',
    async play(side) {
      return side.call({
        bullmq: ({ library, connection, queue: { name } }) =>
          logIn(async (password) => {
            const queue = new library.Queue(name, {
              connection: { ...connection, password, retryStrategy: () => null },
            }).on('error', () => {})
            try {
              return await queue.add('job', 'a')
            } finally {
              await queue.close()
            }
          }),
        tsq: async () => {
          using folder = new TempFolder('users')
          const user = [
            '[[users]]',
            'name = "app"',
            `password_hash = "${await hashPassword('secret')}"`,
            'authorizations = [{ topic = ".*", channels = [".*"], permissions = ["declare", "subscribe_only"] }]',
          ]
          writeFileSync(folder.at('users.toml'), user.join('\n'))
          await using nsqd = await NsqdProcess.start({
            killsOnDispose: true,
            flags: [`--auth-users-file=${folder.at('users.toml')}`, '--http-auth'],
          })
          return await logIn(async (password) => {
            await using queue = new Queue('jobs', {
              connection: { address: nsqd.httpAddress, authSecret: `app:${password}` },
            })
            await queue.on('error', () => {}).add('a')
          })
        },
      })
    },
    both: ['ok', 'rejected'],
  },
]
