// Weighs all nodes' tests of their links and disks, and names the part at fault.
//
// A failed test accuses both ends and the network between them, and a node that is cut off accuses
// everybody else. So the verdict is the smallest part that explains the failures and that no other
// test clears: a name, a process, a machine, or else single links. Only a process that fails from
// every side gets the advice to restart it.

import { isSound, SLOW_DISK_MS, SLOW_LINK_MS, STUCK_DISK_MS } from '../../responses/stats/index.ts'
import {
  finding,
  type Finding,
  listed,
  MAX_NAMED,
  nodeLink,
  notChecked,
  waitText,
} from '../finding.ts'
import { sharedNamesOf } from '../members.ts'
import { flappingFindings } from './flapping.ts'
import { type Diagnosed, hostOf, type Link, linksOf } from './links.ts'

export interface FaultDiagnosis {
  readonly findings: readonly Finding[]
  /** The part of the network whose failure explains what else goes wrong, such as `the link between a and b`. */
  readonly brokenNetwork: string | undefined
  /** The NATS servers that are reached, and that the broken part of the network does not touch. */
  readonly untouchedServers: readonly string[]
  /** For each nsqd that answers other nodes, the addresses of those nodes. */
  readonly witnesses: ReadonlyMap<string, readonly string[]>
}

interface NetworkFault extends Finding {
  readonly part: string
  readonly machines: readonly string[]
}

const unique = (names: readonly string[]): string[] => [...new Set(names)].toSorted()
const isAnswered = ({ result }: Link): boolean => result === 'ok' || result === 'only small'
const isTurnedAway = ({ result }: Link): boolean =>
  ['refused', 'silent', 'rejected'].includes(result)

/** @param nodes the nodes that responded. */
export function verdictOf(nodes: readonly Diagnosed[]): FaultDiagnosis {
  // NATS refuses the routes of a second server with the same name, which says nothing about the network.
  const shared = sharedNamesOf(nodes).map(({ name }) => name)
  const isShared = (server = ''): boolean => shared.includes(server)
  const tested = linksOf(nodes).filter(
    ({ from, to }) => from.kind !== 'nats' || !(isShared(from.server) || isShared(to.server)),
  )
  const slow = slowNodesOf(nodes)
  const answered = tested.filter((one) => one.to.kind === 'nsqd' && isAnswered(one))
  const witnesses = new Map<string, string[]>()
  for (const [address, links] of Map.groupBy(answered, ({ to }) => to.address)) {
    if (!slow.includes(address))
      witnesses.set(address, unique(links.map(({ from }) => from.address)))
  }
  // An nsqd that has ended or is frozen has findings of its own.
  const isEnded = ({ to, result }: Link): boolean =>
    to.kind === 'nsqd' &&
    result !== 'unreachable' &&
    !witnesses.has(to.address) &&
    !nodes.some(({ address }) => address === to.address)
  // Tests from and to a slow process fail even if the network works.
  const isLate = (one: Link): boolean =>
    slow.includes(one.from.address) ||
    (slow.includes(one.to.address) && one.result !== 'unreachable' && !isSound(one))
  const [, running] = split(tested, (one) => isEnded(one) || isLate(one))
  const [untested, known] = split(running, ({ error = '' }) => /maximum.* connections/i.test(error))
  const [unresolved, resolved] = split(known, ({ result }) => result === 'unresolved')
  const [down, links] = split(resolved, (one) => isServerDown(one.to.address, resolved))
  const network = networkFaults(links, new Set(nodes.map(({ address }) => hostOf(address))))
  const broken = network.filter(({ level }) => level !== 'notice').map(({ part }) => part)
  // A server that is hard to reach is also late with its writes.
  const isNatsReached = [...unresolved, ...links].every((one) => !involvesNats(one) || isSound(one))
  const touched = [
    ...network.flatMap(({ machines }) => machines),
    ...unresolved.flatMap(machinesOf),
  ]
  const untouchedServers = unique(
    links.flatMap(({ to }) => (touched.includes(to.machine) ? [] : (to.server ?? []))),
  )
  const missing = nodes.flatMap(({ replication }) => replication?.unavailable_servers ?? [])
  const isJudged = (server: string): boolean =>
    isNatsReached || (untouchedServers.includes(server) && missing.includes(server))
  return {
    findings: [
      ...serverFindings(down),
      ...network.map(({ code, level, cause, next }) => ({ code, level, cause, next })),
      ...nameFindings(unresolved),
      ...replicaFindings(nodes, down.length > 0, isJudged),
      ...nodes.flatMap(diskFindings),
      ...slow.map(slowFinding),
      ...flappingFindings(nodes),
      ...untested
        .slice(0, 1)
        .map(({ error }) => notChecked('the links to NATS', `${error}.`, 'connections')),
    ],
    brokenNetwork: broken.length === 0 ? undefined : listed(broken),
    untouchedServers,
    witnesses,
  }
}

function split(links: readonly Link[], test: (link: Link) => boolean): [Link[], Link[]] {
  return [links.filter(test), links.filter((one) => !test(one))]
}

function involvesNats({ to }: Link): boolean {
  return to.kind === 'nats'
}

/** A cluster may be meant to have slow links, or to forward between its nodes through NATS alone. */
function levelOf(faults: readonly Link[]): 'warning' | 'notice' {
  return faults.some((one) => involvesNats(one) && one.result !== 'ok') ? 'warning' : 'notice'
}

// ---- Names and processes ----------------------------------------------------------------------------------------

function namesOf(links: readonly Link[]): string {
  return listed(unique(links.map(({ to }) => hostOf(to.address))))
}

function nameFindings(links: readonly Link[]): Finding[] {
  const byAsker = Map.groupBy(links, ({ from }) => from.machine)
  return Array.from(Map.groupBy([...byAsker.values()], namesOf), ([names, groups]): Finding => {
    const all = groups.flat()
    const askers = listed(unique(all.map(({ from }) => from.machine)))
    return finding('NAME_UNRESOLVED', {
      level: levelOf(all),
      cause: `${askers} cannot look up ${names}: ${all[0]!.error ?? 'no answer'}.`,
      advice: 'resolver',
    })
  })
}

/**
 * Whether a NATS server fails every test although its machine answers. A lone report from a node
 * that reaches no other server is ignored, unless no node reaches any server.
 */
function isServerDown(address: string, links: readonly Link[]): boolean {
  const clients = links.filter((one) => involvesNats(one) && one.from.kind === 'nsqd')
  const tests = clients.filter(({ to }) => to.address === address)
  if (tests.length === 0 || !tests.every(isTurnedAway)) return false
  const working = clients.filter(isAnswered)
  if (tests.length > 1 || working.length === 0) return true
  return working.some(({ from }) => from.address === tests[0]!.from.address)
}

function serverFindings(links: readonly Link[]): Finding[] {
  const byServer = [...Map.groupBy(links, ({ to }) => to.address).values()]
  return Array.from(
    Map.groupBy(byServer, ([first]) => first!.result),
    ([result, groups]): Finding => {
      const all = groups.flat()
      const servers = listed(unique(all.map(({ to }) => to.name)))
      const nodes = listed(unique(all.map(({ from }) => from.address)))
      if (result === 'refused') {
        const cause = `Nothing listens at ${servers}, as tested from ${nodes}.`
        return finding('NATS_SERVER_DOWN', { cause, advice: 'refused' })
      }
      if (result === 'rejected') {
        const cause = `No login at ${servers} succeeds, as tested from ${nodes}: ${all[0]!.error}`
        return finding('NATS_SERVER_DOWN', { cause, advice: 'rejected' })
      }
      const cause = `Connections to ${servers} open, but get no answer, as tested from ${nodes}.`
      return finding('NATS_SERVER_DOWN', { cause, advice: 'silent' })
    },
  )
}

// ---- The network ------------------------------------------------------------------------------------------------

const machinesOf = ({ from, to }: Link): string[] => unique([from.machine, to.machine])

/** @param reached the hosts of the nodes that have responded to the reader. */
function networkFaults(all: readonly Link[], reached: ReadonlySet<string>): NetworkFault[] {
  const lost = lostMachines(all, reached)
  // One lost machine is what all faults have in common. With several, that would be a survivor.
  const [toLost, links] = split(all, ({ to }) => lost.length > 1 && lost.includes(to.machine))
  const [minor, severe] = split(
    links.filter((one) => !isSound(one)),
    (one) => levelOf([one]) === 'notice',
  )
  // A link that is slow or closed by design must not hide a machine that has failed.
  const found =
    machineFault([...severe, ...minor], links, reached) ?? machineFault(severe, links, reached)
  // A link is at fault only if something shows that its far end is up. A lost machine may be left
  // with one tester: another may fail already at the lookup of its name, or may not have reported.
  const [toSilent, rest] = split(
    [...severe, ...minor].filter((one) => !machinesOf(one).includes(found?.machine ?? '')),
    ({ to }) => lost.includes(to.machine),
  )
  const unexplained = [...toLost, ...toSilent]
  const pairs = [...Map.groupBy(rest, (one) => machinesOf(one).join()).values()]
  return [
    ...(unexplained.length > 0 ? [lostFault(lost, unexplained)] : []),
    ...(found ? [found] : []),
    ...pairs.slice(0, MAX_NAMED).map((faults) => linkFault(faults, links, reached)),
  ]
}

/** The machines from which neither the reader nor any node has had a response, not even a refusal. */
function lostMachines(links: readonly Link[], reached: ReadonlySet<string>): string[] {
  const alive = new Set(
    links.flatMap((one) => (one.result === 'unreachable' ? one.from.machine : machinesOf(one))),
  )
  return unique(links.map(({ to }) => to.machine)).filter(
    (machine) => !alive.has(machine) && !reached.has(machine),
  )
}

function lostFault(lost: readonly string[], faults: readonly Link[]): NetworkFault {
  const machines = listed(lost)
  const testers = listed(unique(faults.map(({ from }) => from.machine)))
  const found = finding('MACHINE_CUT_OFF', {
    level: levelOf(faults),
    cause: `Tests fail on the links of ${testers} to ${machines}: ${describe(faults)}. This report has no response from ${machines} either.`,
    ...(lost.length > 1
      ? { advice: 'several', machines, testers }
      : { advice: 'network', machine: machines, what: remedyOf(faults), clients: '' }),
  })
  const part = `${machines}, or the links to ${lost.length > 1 ? 'them' : 'it'},`
  return { ...found, part, machines: lost }
}

/**
 * Nodes test at different moments, and a test that passes ends seconds before one that fails. So a
 * machine that has just been lost can look like one with a broken link. Unless it has responded to
 * the reader, the finding says how old the evidence is that it is up.
 */
function linkFault(
  faults: readonly Link[],
  links: readonly Link[],
  reached: ReadonlySet<string>,
): NetworkFault {
  const { from, to } = faults[0]!
  const ends = from.machine === to.machine ? [from.name, to.name] : machinesOf(faults[0]!)
  const part = `the link between ${listed(ends)}`
  const unheard = faults.find(
    (one) =>
      one.to.kind === 'nsqd' &&
      one.result === 'unreachable' &&
      !reached.has(hostOf(one.to.address)),
  )?.to.machine
  const [witness] = links
    .filter((one) => one.from.kind === 'nsqd' && one.to.machine === unheard && isAnswered(one))
    .filter((one) => !machinesOf(faults[0]!).includes(one.from.machine))
    .toSorted((a, b) => a.ageMs - b.ageMs)
  const cause = `Tests fail on ${part}: ${describe(faults)}.`
  const found = finding('LINK_FAULT', {
    level: levelOf(faults),
    what: remedyOf(faults),
    ...(witness === undefined
      ? { cause, advice: 'network' }
      : {
          cause: `${cause} This report has no response from ${witness.to.machine}, which may have failed since it passed a test that began ${waitText(witness.ageMs)} ago.`,
          advice: 'machine',
          machine: witness.to.machine,
        }),
  })
  return { ...found, part, machines: machinesOf(faults[0]!) }
}

/**
 * Finds the machine that all faults involve. It is not blamed if the kind of link that fails works
 * between it and some other machine.
 */
function machineFault(
  faults: readonly Link[],
  links: readonly Link[],
  reached: ReadonlySet<string>,
): (NetworkFault & { readonly machine: string }) | undefined {
  const candidates = faults[0] === undefined ? [] : machinesOf(faults[0])
  for (const machine of candidates) {
    if (!faults.every((one) => machinesOf(one).includes(machine))) continue
    const othersIn = (some: readonly Link[]): string[] =>
      unique(some.flatMap(machinesOf).filter((one) => one !== machine))
    const roleOf = ({ from, to }: Link): string =>
      from.kind === 'nats' ? 'route' : `${to.kind} ${from.machine === machine ? 'out' : 'in'}`
    const roles = new Set(faults.map(roleOf))
    const [own, foreign] = split(links, (one) => machinesOf(one).includes(machine))
    const others = othersIn(faults)
    const alike = own.filter((one) => roles.has(roleOf(one)))
    if (others.length === 0 || othersIn(alike).length > others.length) continue
    const toNats = own.filter((one) => roleOf(one) === 'nats out')
    const lacksNats = toNats.length > 0 && toNats.every((one) => faults.includes(one))
    const isNatsUp = foreign.some((one) => involvesNats(one) && isSound(one))
    if (others.length < 2 && !(lacksNats && isNatsUp && toNats.length === faults.length)) continue
    const doubt = foreign.some(isAnswered)
      ? 'The links between the others work.'
      : 'No other node has reported, so all of those may have failed instead.'
    const isPortClosed = faults.some(
      (one) => !involvesNats(one) && one.to.machine === machine && !isAnswered(one),
    )
    const clients = isPortClosed ? ' Its clients may not reach those ports either.' : ''
    const found = finding('MACHINE_CUT_OFF', {
      level: levelOf(faults),
      cause: `Tests fail on the links of ${machine} to ${listed(others)}: ${describe(faults)}. ${doubt}`,
      advice: reached.has(machine) ? 'running' : 'network',
      machine,
      what: remedyOf(faults),
      clients,
    })
    return { ...found, part: `the network of ${machine}`, machine, machines: [machine] }
  }
  return undefined
}

function symptomOf({ result, ms = 0, error }: Link): string {
  if (ms >= SLOW_LINK_MS) return 'slow'
  if (result === 'only small') return 'only small messages pass'
  if (result === 'rejected') return `no login succeeds (${error})`
  return result === 'refused' ? 'connections are refused' : 'nothing passes'
}

function describe(faults: readonly Link[]): string {
  return Array.from(Map.groupBy(faults, symptomOf), ([symptom, some]) => {
    const slowest = Math.max(...some.map(({ ms = 0 }) => ms))
    const what = symptom === 'slow' ? `a round trip takes up to ${slowest} ms` : symptom
    return `${what} on ${listed(unique(some.map(({ path }) => path)))}`
  }).join('; ')
}

function remedyOf(faults: readonly Link[]): string {
  const symptoms = new Set(faults.map(symptomOf))
  if (symptoms.has('slow')) return 'latency, load and packet loss'
  // A server that is short of CPU time sends its greeting, and is then too late with the handshake.
  if (symptoms.has('only small messages pass')) return 'the MTU, the bandwidth and the CPU load'
  return faults.every(({ result }) => result === 'rejected')
    ? 'certificates and credentials'
    : 'firewalls and routing'
}

// ---- Disks ------------------------------------------------------------------------------------------------------

/** @param isOneDown whether a server is down. Its name is then unknown, and it stores nothing either. */
function replicaFindings(
  nodes: readonly Diagnosed[],
  isOneDown: boolean,
  isJudged: (server: string) => boolean,
): Finding[] {
  const all = nodes.flatMap(({ replication }) => replication?.diagnosis ?? [])
  const servers = all.flatMap((one) => one.servers)
  const byName = Map.groupBy(
    all.flatMap((one) => one.replicas),
    ({ name }) => name,
  )
  return [...byName].flatMap(([name, tests]): Finding[] => {
    const address = servers.find((one) => one.name === name)?.address
    // The median, since a node that is slow itself finds every server slow.
    const ms = tests.map((one) => one.ms).toSorted((a, b) => b - a)[Math.floor(tests.length / 2)]!
    if (ms < SLOW_DISK_MS || !isJudged(name) || (isOneDown && address === undefined)) return []
    const isStuck = ms >= STUCK_DISK_MS
    const server = `NATS server ${name}${address === undefined ? '' : ` (${address})`}`
    return [
      finding('NATS_SERVER_SLOW', {
        level: isStuck ? 'warning' : 'notice',
        cause: `${server} ${isStuck ? 'has not stored a write within' : 'has stored a write only after'} ${ms} ms${address === undefined ? '' : ', although its links work'}.`,
        advice: 'disk',
      }),
    ]
  })
}

/** A notice, since a disk may merely be busy. DISK_STALLED reports one that hangs. */
function diskFindings({ address, replication }: Diagnosed): Finding[] {
  const ms = replication?.diagnosis?.disk_ms ?? 0
  if (ms < SLOW_DISK_MS) return []
  return [
    finding('DISK_SLOW', {
      cause: `Three synced writes to the disk of ${address} take ${ms} ms or more.`,
      advice: 'volume',
      link: nodeLink(address),
    }),
  ]
}

// ---- Slow nodes -------------------------------------------------------------------------------------------------

/** The nodes that two others find slow, while one of those two does not find the other slow. */
function slowNodesOf(nodes: readonly Diagnosed[]): string[] {
  const namers = (address: string): Diagnosed[] =>
    nodes.filter((one) => namedBy(one).includes(address))
  return unique(nodes.flatMap(namedBy)).filter((address) =>
    namers(address).some((one, _, all) =>
      all.some((other) => other !== one && !namedBy(other).includes(one.address)),
    ),
  )
}

function namedBy({ replication }: Diagnosed): readonly string[] {
  return replication?.diagnosis?.slow_nodes ?? []
}

/** Only a notice: other nodes do the slow node's work, and it takes over again if one fails. */
function slowFinding(address: string): Finding {
  return finding('NODE_SLOW', {
    cause: `nsqd ${address} keeps answering the other nodes late, so they take over its shards and consumers.`,
    advice: 'machine',
    link: nodeLink(address),
  })
}
