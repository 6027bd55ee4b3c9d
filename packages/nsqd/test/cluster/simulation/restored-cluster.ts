// Restores a scenario's backup into a new cluster, and checks it against what the scenario's clients saw.

import { BackupError } from '@tsq/cluster'
import { BackupTool } from '@tsq/cluster/testing'
import type { Random } from '@tsq/testing'

import { FIRST_CHANNEL, subscribeEverywhere, TOPIC } from './clients.ts'
import { SimulatedCluster } from './cluster.ts'
import type { Message } from './history.ts'

export interface Backup {
  readonly file: Buffer
  /** Before the backup began. */
  readonly acked: readonly Message[]
  /** Those of them that the first channel had not settled when it ended. */
  readonly pending: readonly Message[]
}

const LIMIT_MS = 120_000

/** The first run may be killed or stalled at any point. The second must complete the restore. */
export async function restoreDespiteFaults(
  { nats, random, timeline }: SimulatedCluster,
  file: Buffer,
  topics: readonly string[],
): Promise<void> {
  const first = new BackupTool(nats)
  await new Promise<void>((resolve, reject) => {
    const fault = random.pick(['none', 'kill', 'stall'])
    timeline.after(random.between(3_500, 3_500 + random.pick([1_500, 10_000])), () => {
      if (fault === 'stall') first.clock.pauseFor(random.pick([2_000, 15_000]))
      if (fault !== 'kill') return
      first.kill()
      resolve()
    })
    first.restore(file, { topics }).then(
      () => resolve(),
      (error: Error) => (error instanceof BackupError ? resolve() : reject(error)),
    )
  })
  const { problems } = await new BackupTool(nats).restore(file, { topics })
  const unexpected = problems.filter((text) => !text.includes('restore of topic neighbour'))
  if (unexpected.length > 0) throw new Error(unexpected.join())
}

export async function checkRestore(source: SimulatedCluster, backup: Backup): Promise<void> {
  const { history, random } = source
  const target = new SimulatedCluster(random.below(2 ** 30))
  const { timeline } = target
  const report = (text: string) => history.violations.push(`after the restore, ${text}`)
  await timeline.pass(source.timeline.now)
  const isLive = random.chance(0.5)
  if (isLive) for (let i = 0; i < 2; i++) target.add()
  target.nats.trouble = random.pick([0, 0.005])
  await timeline.wait(restoreDespiteFaults(target, backup.file, []), 5 * LIMIT_MS)
  target.nats.trouble = 0
  if (!isLive) for (let i = 0; i < 2; i++) target.add()
  // Until the last delayed request has arrived, and the leaders stay.
  await timeline.pass(20_000)

  const retries = sample(random, backup.acked).filter(({ hasId }) => hasId)
  const fresh = ['a0', 'a1', 'b0'].map((key, i) => JSON.stringify({ number: -1 - i, key }))
  for (const body of [...retries.map((one) => one.body), ...fresh]) {
    if (!(await publish(target, body))) report(`a publish is refused: ${body.slice(0, 40)}`)
  }

  const issued = new Set(history.messages.map(({ id }) => id))
  const delivered = new Set<number>()
  const last = new Map<string, Message>()
  subscribeEverywhere(target, `${TOPIC} ${FIRST_CHANNEL}`, (_, send) => ({
    onMessage: (id, body) => {
      send(`FIN ${id}\n`)
      const { number, key } = JSON.parse(body) as Message
      const message = history.messages[number]
      if (delivered.has(number)) report(`twice: ${number}`)
      delivered.add(number)
      if (message === undefined) {
        if (issued.has(id)) report(`id reused: ${id}`)
        const overtaken = backup.pending.find(
          (one) => one.key === key && !delivered.has(one.number),
        )
        if (overtaken !== undefined) report(`a new message overtakes ${overtaken.number}`)
        return
      }
      if (message.body !== body || (message.id ?? id) !== id) report(`altered: ${number}`)
      const before = last.get(key)
      if (before !== undefined && message.ackedAt < before.sentAt) {
        report(`out of order: ${before.number} before ${number}`)
      }
      last.set(key, message)
    },
  }))
  const wanted = [...backup.pending.map(({ number }) => number), -1, -2, -3]
  const missing = () => wanted.filter((number) => !delivered.has(number))
  if (!(await timeline.until(() => missing().length === 0, LIMIT_MS))) {
    report(`lost: ${missing().slice(0, 5).join(', ')}`)
  }
  await timeline.pass(1_000)
  target.history.violations.forEach(report)
}

function sample(random: Random, messages: readonly Message[]): Message[] {
  return messages.filter(() => random.chance(15 / messages.length))
}

function publish({ listening, random, timeline }: SimulatedCluster, body: string) {
  const response = new Promise<boolean>((resolve) => {
    const connection = random.pick(listening).connect({
      onOk: () => {
        resolve(true)
        connection.destroy()
      },
      onClosed: () => resolve(false),
    })
    connection.send(`PUB ${TOPIC}\n`, body)
  })
  return timeline.wait(response)
}
