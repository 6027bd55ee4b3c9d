// `tsq apply` and `tsq export`

import { Admin, type AdminResult } from '@tsq/admin/api'
import { boolean, duration } from '@tsq/daemon'
import { argument, defineVerb, print, UsageError } from '@tsq/daemon/command'

import { clusterOptions, onCluster } from '../common/nodes.ts'
import { counted, printable } from '../common/output.ts'
import { confirm, isInteractive } from '../common/safety.ts'
import { allWarnings, carryOut, type CheckedPlan, prepare, REQUEST_TIMEOUT_MS } from './apply.ts'
import { repartitions } from './changes.ts'
import { exportTopology } from './export.ts'
import { lossLine } from './loss.ts'
import { settingsOf } from './plan.ts'
import { RunningCluster } from './running.ts'
import { changeLines, extraLine, fixedLines } from './text.ts'
import { readTopology, type Topology, TopologyError } from './topology.ts'

const REFERENCE = 'See [the topology file](../topology.md).'

export const apply = defineVerb({
  options: {
    dryRun: boolean({
      flag: 'dry-run',
      default: false,
      doc: 'show the difference and change nothing; exit code 1 if there is one',
    }),
    strict: boolean({
      flag: 'strict',
      default: false,
      doc: 'exit code 1 also if the cluster has anything that the file lacks',
    }),
    reset: boolean({
      flag: 'reset',
      default: false,
      doc: "also remove an operator's settings that the file lacks from its topics and channels; deletes no topic, channel or schedule",
    }),
    yes: boolean({
      flag: 'yes',
      default: false,
      doc: 'do not ask; without a terminal, allow a change that discards messages or history',
    }),
    maxPauseMs: duration({
      flag: 'max-pause',
      default: 0,
      max: 3_600_000,
      doc: 'how long a change of partitions may pause publishes; 0 for the default of "tsq topic set"',
    }),
    ...clusterOptions,
  },
  args: { file: argument('a TOML file of topics, channels and schedules') },
  isDestructive: true,
  examples: ['topology.toml --dry-run', 'topology.toml', 'topology.toml --reset'],
  notes: [
    `It checks the whole file first, and can be repeated. It never deletes or moves a channel, and without --reset only names what the file lacks. ${REFERENCE}`,
  ],
  run(call) {
    const { dryRun, strict, reset, yes, json, maxPauseMs } = call.options
    const topology = { ...readArgument(call.args.file), resets: reset }
    return onCluster(
      call,
      async (admin, options) => {
        const cluster = new RunningCluster(admin, Boolean(options.authSecret))
        const plan = await prepare(cluster, topology, dryRun)
        const { changes, extras, notes } = plan
        const losses = plan.losses.map(lossLine)
        if (!json) for (const line of planLines(plan)) print(printable(line))
        checkUnprotected(plan)
        if (!dryRun && !yes) await approve(plan)
        cluster.mayDiscard = yes || losses.length > 0
        // Only partitioning may take long. Otherwise a node that hangs must be reported soon.
        using patient = new Admin({ ...options, requestTimeoutMs: maxPauseMs + REQUEST_TIMEOUT_MS })
        if (plan.changes.some((one) => 'partitions' in settingsOf(one))) cluster.admin = patient
        if (!dryRun) await carryOut(cluster, plan, maxPauseMs || undefined)
        const hasDrift = changes.length > 0 || extras.some(({ setting }) => setting !== undefined)
        const isReverted = !reset || !extras.some(({ isFixed }) => isFixed)
        const ok =
          cluster.isWhole && isReverted && !(dryRun && hasDrift) && !(strict && extras.length > 0)
        const warnings = allWarnings(cluster, topology)
        return { ...resultOf(cluster), ok, warnings, dryRun, changes, extras, losses, notes }
      },
      ({ changes, extras }) => {
        const done = `${counted(changes.length, 'change')} ${dryRun ? 'to make' : 'made'}`
        const lacking = extras.length === 0 ? '' : `; ${extras.length} not in the file`
        return [(changes.length === 0 ? 'no changes' : done) + lacking, ...fixedLines(extras)]
      },
    )
  },
})

export const exportFile = defineVerb({
  options: clusterOptions,
  examples: ['> topology.toml'],
  notes: [`It prints the topics, channels, settings and schedules, but no messages. ${REFERENCE}`],
  run: (call) =>
    onCluster(
      call,
      async (admin) => {
        const cluster = new RunningCluster(admin)
        const text = (await exportTopology(cluster)).join('\n')
        return { ...resultOf(cluster), text }
      },
      ({ text }) => text.split('\n'),
    ),
})

function readArgument(path: string): Topology {
  try {
    return readTopology(path)
  } catch (error) {
    throw new UsageError((error as Error).message.split('\n').map(printable).join('\n'))
  }
}

function planLines({ changes, extras, losses, notes }: CheckedPlan): string[] {
  return [
    ...changes.flatMap(changeLines),
    ...extras.map((one) => `? ${extraLine(one)}`),
    ...losses.map((one) => `! ${lossLine(one)}`),
    ...notes.map((text) => `note: ${text}`),
  ]
}

function checkUnprotected({ losses }: CheckedPlan): void {
  const problems = losses
    .filter(({ isRefused }) => isRefused)
    .map((one) => `${lossLine(one)}; let its consumers finish them, or give it protected = false`)
  if (problems.length > 0) throw new TopologyError('a channel is protected', problems)
}

/** @throws unless the plan is harmless, or the user agrees. */
async function approve({ changes, losses }: CheckedPlan): Promise<void> {
  const loss = losses.map(lossLine).join('; ')
  if (!isInteractive()) {
    if (loss !== '') throw new Error(`${loss}. Nothing was changed; add --yes to accept that`)
  } else if (loss !== '') {
    await confirm(`${loss}. Apply the file?`)
  } else if (changes.some(repartitions)) {
    await confirm(
      'Several partitions fix order_by, dedupe_by and dedupe_count, and a change of the count pauses publishes. Apply the file?',
    )
  }
}

function resultOf({ nodes, warnings, isWhole }: RunningCluster): AdminResult {
  return {
    ok: isWhole,
    nodes: nodes.map((node) => ({ node })),
    failed: [],
    absent: [],
    warnings: [...warnings],
  }
}
