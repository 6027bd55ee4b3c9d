// Which topics `tsq cluster grow` waits for, and what keeps them from moving. It changes nothing.

import type { Admin, AdminResult, Growth } from '@tsq/admin/api'
import { formatSize, isEphemeralName, isRecordTopic } from '@tsq/protocol'

export interface PlannedTopic extends Growth {
  readonly name: string
  /** The nsqd that has answered for the cluster. */
  readonly node: string
}

export interface GrowthPlan {
  readonly topics: readonly PlannedTopic[]
  readonly problems: readonly string[]
  readonly warnings: readonly string[]
}

/** Whether nsqd fills the topic with dead letters or records. It moves with the topic that they are from. */
export function followsAnother(topic: string): boolean {
  return topic.endsWith('.dead') || isRecordTopic(topic)
}

/** @param given empty for every replicated topic. @throws if a node that may have one does not answer. */
export async function planGrowth(admin: Admin, given: readonly string[]): Promise<GrowthPlan> {
  const selected = given.length > 0 ? { names: given, warnings: [] } : await replicatedTopics(admin)
  const warnings = [...selected.warnings]
  const topics: PlannedTopic[] = []
  const problems: string[] = []
  for (const name of selected.names) {
    const { nodes, failed, warnings: notes } = await admin.growTopic(name, { dryRun: true })
    warnings.push(...notes)
    topics.push(...nodes.map((growth) => ({ name, ...growth })))
    const texts = [...failed.map(({ message }) => message), ...nodes.flatMap((one) => one.problems)]
    problems.push(...texts.map((text) => `${name}: ${text}`))
  }
  // A stream from 0.9.0 gives up its copy of a topic only some time after the move.
  const needed = topics.reduce((sum, { bytes, copiedBytes }) => sum + bytes - copiedBytes, 0)
  const free = topics.at(-1)?.freeBytes ?? Infinity
  if (needed > free && topics.length > 1) {
    problems.push(
      `the topics need ${formatSize(needed)} together, and NATS has ${formatSize(free)} free; give it more room`,
    )
  }
  return { topics, problems, warnings }
}

async function replicatedTopics(admin: Admin): Promise<{ names: string[]; warnings: string[] }> {
  const { topics, warnings } = complete(await admin.listTopics())
  const durable = topics.filter(({ name }) => !isEphemeralName(name) && !followsAnother(name))
  const names = durable.filter((one) => one.durability === 'replicated').map(({ name }) => name)
  // Otherwise the dry runs report an absent node, which is only a warning here.
  if (names.length === 0 && warnings.length > 0) throw cannotTell(warnings)
  if (names.length === 0 && durable.length > 0)
    throw new Error('all topics are local; check --replicate-to and --replicated-topics of nsqd')
  return { names, warnings: [...warnings] }
}

/** One discovery address is enough, as after the loss of a machine: nsqd checks itself that no node with messages is missing. */
function complete<R extends AdminResult>(result: R): R {
  const { nodes, failed, warnings } = result
  const causes = failed.map(({ node, message }) => `${node}: ${message}`)
  const isSpare = failed.every(({ kind, code }) => kind === 'nsqlookupd' && code === 'UNREACHABLE')
  if (!result.ok && (!isSpare || nodes.length === 0)) throw cannotTell(causes)
  return { ...result, warnings: [...warnings, ...causes.map((cause) => `skipped ${cause}`)] }
}

function cannotTell(causes: readonly string[]): Error {
  return new Error(`cannot tell which topics are replicated: ${causes.join('; ')}`)
}
