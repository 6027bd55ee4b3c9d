// Every way for one of three machines to limp.

import type { Placement, Roles } from './placement.ts'
import type { NameFault } from './site/name-server.ts'
import { delay, type Direction, drop, type Repair, reset } from './site/network.ts'
import type { Service } from './site/service.ts'
import { type Machine, PORTS, type Site } from './site/site.ts'

/** In each direction. */
const SLOW_LINK_MS = 400
/** Every message of the test is larger. */
const LARGE_PACKET_BYTES = 1_200
/** Docker's name server gives up after this long. The resolver waits for 5 s. */
const SLOW_LOOKUP_MS = 4_000

export type Part = 'link' | 'network' | 'disk' | 'process' | 'names'

export interface Row {
  /** Its part, and further words after colons. */
  readonly name: string
  readonly part: Part
  /** @param onRelapse is called whenever a fault that comes and goes has begun again. */
  readonly inject: (roles: Roles, site: Site, onRelapse?: () => void) => Promise<Repair>
  /** What `tsq status` must name. The other machines are healthy. */
  readonly culprits: readonly (keyof Roles)[]
  /** A machine that fails for a part of the row, so that status may name it too. */
  readonly alsoFaulty?: keyof Roles
  /** Whether status may give a notice instead of a warning, since the cluster keeps its redundancy. */
  readonly allowsNotice?: boolean
  /** Whether status may miss the fault, which may be too mild or over by the time that it looks. */
  readonly mayGoUnnoticed?: boolean
  /** How long the fault lasts at least, if it comes and goes. */
  readonly lastsMs?: number
  /** From the third dropout on, a publish through a healthy node at its start must take less. */
  readonly calmMs?: number | undefined
  /** The seed chooses the rest. */
  readonly placement?: Partial<Placement>
}

type Path = (outwards: Direction[], inwards: Direction[]) => Promise<Repair>

const dropPorts =
  (ports: string | number): Path =>
  (outwards, inwards) =>
    drop([...outwards, ...inwards], [`tcp sport ${ports}`, `tcp dport ${ports}`])

const PATHS: Record<string, Path> = {
  cut: (outwards, inwards) => drop([...outwards, ...inwards]),
  'cut-outwards': (outwards) => drop(outwards),
  'cut-inwards': (_outwards, inwards) => drop(inwards),
  'nats-routes': dropPorts(PORTS.route),
  'nats-clients': dropPorts(PORTS.nats),
  'nsqd-ports': dropPorts(`${PORTS.tcp}-${PORTS.https}`),
  slow: (outwards, inwards) => delay([...outwards, ...inwards], SLOW_LINK_MS),
  'large-packets': (outwards, inwards) =>
    drop([...outwards, ...inwards], [`meta length > ${LARGE_PACKET_BYTES}`]),
}

const DISKS: Record<string, (service: Service) => Promise<Repair>> = {
  hung: ({ disk }) => disk.hang(),
  slow: ({ disk, pid }) => disk.slowDown(pid),
  async 'read-only'(service) {
    await service.disk.makeReadOnly()
    return async () => {
      const start = await service.kill()
      await service.disk.remount()
      await start()
    }
  },
  async full(service) {
    const free = await service.disk.fill()
    return async () => {
      await free()
      // A NATS server that has run out of space disables JetStream until it is restarted.
      if (service.name.startsWith('nats')) await (await service.kill())()
    }
  },
}

const PROCESSES: typeof DISKS = {
  frozen: (service) => service.freeze(),
  killed: (service) => service.kill(),
}

const SERVICES = { nats: ['nats'], nsqd: ['nsqd'], both: ['nats', 'nsqd'] } as const

const NAMES: Record<string, (faulty: Machine) => NameFault> = {
  slow: () => ({ delayMs: SLOW_LOOKUP_MS }),
  'one-fails': ({ host }) => ({ delayMs: SLOW_LOOKUP_MS, failing: host }),
}

function pathRows(part: Part, ends: readonly (keyof Roles)[], culprits: Row['culprits']): Row[] {
  return Object.entries(PATHS).map(([state, path]) => ({
    name: `${part}:${state}`,
    part,
    culprits,
    allowsNotice: state === 'slow' || state === 'nsqd-ports',
    inject(roles) {
      const { address } = roles.faulty
      const others = ends.map((end) => roles[end].address)
      return path(
        others.map((other) => [address, other]),
        others.map((other) => [other, address]),
      )
    },
  }))
}

function serviceRows(part: Part, states: typeof DISKS): Row[] {
  return Object.entries(SERVICES).flatMap(([which, services]) =>
    Object.entries(states).map(([state, fail]) => ({
      name: `${part}:${which}:${state}`,
      part,
      culprits: ['faulty'],
      allowsNotice: state === 'slow',
      async inject({ faulty }) {
        const repairs = await Promise.all(services.map((service) => fail(faulty[service])))
        return () => Promise.all(repairs.map((repair) => repair()))
      },
    })),
  )
}

/** Names matter only to new connections, so every nsqd also loses its connection to NATS once. */
function nameRows(): Row[] {
  return Object.entries(NAMES).map(([state, faultOf]) => ({
    name: `names:${state}`,
    part: 'names',
    culprits: state === 'slow' ? [] : ['faulty'],
    async inject({ faulty }, { names, machines }) {
      names.fault = faultOf(faulty)
      for (const { number } of machines) await reset(number, PORTS.nats)
      return () => Promise.resolve((names.fault = undefined))
    },
  }))
}

export const SPREAD: readonly Row[] = [
  // The two ends of a link are alike, so one direction stands for both.
  ...pathRows('link', ['peer'], ['faulty', 'peer']).filter(({ name }) => !name.endsWith('inwards')),
  ...pathRows('network', ['peer', 'third'], ['faulty']),
  ...serviceRows('disk', DISKS),
  {
    // Unlike slow syncs, blocked writes hold up nsqd's event loop.
    name: 'disk:nsqd:stalling',
    part: 'disk',
    culprits: ['faulty'],
    allowsNotice: true,
    inject: ({ faulty }) => faulty.nsqd.disk.keepStalling(),
  },
  ...serviceRows('process', PROCESSES),
  {
    name: 'process:nsqd:stuttering',
    part: 'process',
    culprits: ['faulty'],
    allowsNotice: true,
    inject: ({ faulty }) => faulty.nsqd.stutter(),
  },
  ...nameRows(),
]

/** These also run with everything on the faulty NATS server, as after a rolling restart. */
const GATHERED = ['link:cut', 'disk:both:hung', 'disk:nats:slow', 'process:nats:frozen']

export const ROWS: readonly Row[] = [
  ...SPREAD,
  ...SPREAD.filter(({ name }) => GATHERED.includes(name)).map((row): Row => ({
    ...row,
    name: `${row.name}:gathered`,
    placement: { streams: 'faulty', meta: 'faulty', connections: 'faulty' },
  })),
]
