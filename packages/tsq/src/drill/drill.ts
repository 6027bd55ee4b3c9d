// `tsq drill`: destroys a node and its disk while messages are published, and counts those that are missing, stored
// twice or out of order.

import path from 'node:path'

import { hostPort, integer } from '@tsq/daemon'
import { defineVerb } from '@tsq/daemon/command'

import { confirm, isInteractive, safetyOptions } from '../common/safety.ts'
import type { ClusterState } from '../up/cluster.ts'
import { upOptions } from '../up/options.ts'
import { readState } from '../up/state.ts'
import { ClusterNode, START_CLUSTER } from './node.ts'
import { grouped } from './report.ts'
import { DrillRun } from './drill-run.ts'

export const drill = defineVerb({
  options: {
    messages: integer({
      flag: 'messages',
      default: 100_000,
      min: 1_000,
      max: 10_000_000,
      doc: 'number of messages to publish',
    }),
    partitions: integer({
      flag: 'partitions',
      default: 1,
      min: 1,
      doc: 'number of partitions of the topic',
    }),
    ...safetyOptions,
    data: upOptions.data,
  },
  isDestructive: true,
  examples: ['--dry-run', '--messages=10000 --yes', '--partitions=6'],
  notes: [
    `It publishes numbered messages to a cluster started with \`${START_CLUSTER}\`. Halfway through, it kills the nsqd that leads their topic and deletes its data. That nsqd restarts empty, and another takes the topic over.`,
    'It counts the messages that are missing, stored twice (one message under two message ids) and out of order (first delivered before an earlier message of the same key).',
    'Without a terminal it requires `--yes`. The exit code is 1 if an acknowledged message is not delivered, is stored twice or is out of order.',
  ],
  async run({ options }) {
    const dataFolder = path.resolve(options.data)
    const state = await stateOf(dataFolder)
    const nodes = state.daemons
      .filter(({ name }) => name.startsWith('nsqd-'))
      .map((daemon) => new ClusterNode(daemon, dataFolder))
    await checkNodes(nodes)
    process.stdout.write(plan(options.messages, nodes.length))
    if (options.dryRun) return true
    if (!options.yes && !isInteractive())
      throw new Error('cannot ask for confirmation without a terminal; add --yes')
    const lookupds = state.daemons.filter(({ name }) => name.startsWith('nsqlookupd-'))
    const drillRun = new DrillRun({
      nodes,
      confirm: async ({ name, folder }) => {
        if (!options.yes) await confirm(`Kill ${name} and delete its data in ${folder}?`)
      },
      lookupds: lookupds.map(({ host, http = 0 }) => hostPort(host, http)),
      messages: options.messages,
      partitions: options.partitions,
    })
    return drillRun.run()
  },
})

async function stateOf(dataFolder: string): Promise<ClusterState> {
  const state = await readState(dataFolder)
  if (state !== undefined) return state
  throw new Error(`no cluster runs on ${dataFolder}; start one with ${START_CLUSTER}`)
}

async function checkNodes(nodes: readonly ClusterNode[]): Promise<void> {
  if (nodes.length < 2) {
    throw new Error(`the drill needs at least two nsqds; start them with ${START_CLUSTER}`)
  }
  for (const node of nodes) {
    const problem = await node.whyNotReplicated()
    if (problem !== undefined) throw new Error(problem)
  }
}

function plan(messages: number, nodeCount: number): string {
  return `
This drill tests whether messages survive the loss of a machine.

  1. ${grouped(messages)} numbered messages are published to a new topic, through ${nodeCount} nsqds.
  2. Halfway through, the nsqd that leads the topic is killed and its data is deleted.
  3. Another nsqd takes the topic over from its replica in NATS.
  4. A consumer checks that every acknowledged message arrives, stored once and in order.

It takes about a minute. The other replicated topics of that nsqd fail over too, and its local topics are lost.

`
}
