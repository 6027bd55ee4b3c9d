// The rows that need real processes: a rate that several workers share, and a login.

import { writeFileSync } from 'node:fs'

import { hashPassword } from '@tsq/daemon'
import { NsqdProcess, TempFolder, until } from '@tsq/testing'
import { Queue } from 'tsq'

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
          await using nsqd = await start()
          await using queue = new Queue('jobs', { ...options, connection: nsqd.httpAddress })
          await queue.addBulk(['a', 'b', 'c', 'd', 'e', 'f'].map((data) => ({ data })))
          for (let i = 0; i < 2; i++) queue.work(({ data }) => side.runs.push(data))
          await until(
            'the first jobs have run',
            async () => side.runs.length >= 2 && (await queue.counts()).running === 0,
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
