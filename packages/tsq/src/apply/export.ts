// Writes what a cluster has as a topology file.

import { defaultLevel } from './defaults.ts'
import { isAutomatic, type NodeSettings, overridesOf, type RunningCluster } from './running.ts'
import { fieldsOf } from './schedules.ts'
import { headerOf } from './topology.ts'

/**
 * Values from a declaration or from nsqd's configuration file become comments. Applied as an
 * operator's, they would override every later change at their source.
 */
export async function exportTopology(cluster: RunningCluster): Promise<string[]> {
  const tables: string[][] = []
  for (const { name: topic, channels } of await cluster.topics()) {
    for (const channel of [undefined, ...channels.map(({ name }) => name)]) {
      const header = headerOf([
        'topics',
        topic,
        ...(channel === undefined ? [] : ['channels', channel]),
      ])
      const { nodes } = await cluster.settings(topic, channel)
      const [first, ...others] = nodes.map((node) =>
        overridesOf(node, 'operator')
          .filter(([name, value]) => name !== 'durability' || value !== defaultLevel(cluster))
          .filter((one) => !isOnePartition(one))
          .map(assignment),
      )
      if (first === undefined || (isAutomatic(topic, channel) && first.length === 0)) continue
      if (others.some((one) => one.join() !== first.join()))
        cluster.warnings.add(
          `${header} differs between the nodes; this is how ${nodes[0]!.node} has it`,
        )
      const showsConfigured = channel === undefined && !isAutomatic(topic)
      tables.push([header, ...first, ...comments(nodes[0]!, showsConfigured)])
    }
  }
  for (const [name, schedule] of new Map(
    (await cluster.schedules()).map((one) => [one.name, one]),
  )) {
    const header = headerOf(['schedules', name])
    if (schedule.configured) tables.push([`# ${header} is in nsqd's configuration file`])
    else
      tables.push([
        header,
        ...Object.entries(fieldsOf(await cluster.withBody(schedule))).map(
          ([field, value]) => `${field} = ${tomlValue(value)}`,
        ),
      ])
  }
  return tables.flatMap((lines, i) => (i === 0 ? lines : ['', ...lines]))
}

function comments(node: NodeSettings, showsConfigured: boolean): string[] {
  const configured = showsConfigured ? Object.keys(node.from) : []
  return [
    ...overridesOf(node, 'application')
      .filter((one) => !isOnePartition(one))
      .map((one) => `# ${assignment(one)} # declared by an application`),
    ...configured.map(
      (name) => `# ${assignment([name, node.settings[name]!])} # from nsqd's configuration file`,
    ),
  ]
}

/** Every replicated topic has that, so a file need not state it. */
function isOnePartition([name, value]: readonly [string, string]): boolean {
  return name === 'partitions' && value === '1'
}

function assignment([name, value]: readonly [string, string]): string {
  return `${name} = ${/^(?:0|[1-9]\d{0,14})$/.test(value) ? value : tomlValue(value)}`
}

/** Escapes every control and format character, so that the text is also safe on a terminal. */
export function tomlValue(value: string | number): string {
  if (typeof value === 'number') return String(value)
  if (value.includes('"') && !/['\p{C}]/u.test(value)) return `'${value}'`
  return JSON.stringify(value).replaceAll(
    /\p{C}/gu,
    (one) => `\\U${one.codePointAt(0)!.toString(16).padStart(8, '0')}`,
  )
}
