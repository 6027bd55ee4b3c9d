// A network of namespaces: every node has one of its own with an address of its own, and a router joins them. All of
// it is invisible to the rest of the machine.

import { spawnSync } from 'node:child_process'

import type { NetworkLocation } from '../daemons/start.ts'

const PREFIX = 'tsq'
const OURS = /^tsq(\d+)-/
const ROUTER = 'router'
const SUBNET = '10.77'
const MAX_NODES = 200

/** One machine of the network, as far as its processes can tell. */
export interface NetworkNode extends NetworkLocation {
  readonly name: string
}

interface Node extends NetworkNode {
  /** The router's end of the cable to it. */
  readonly cable: string
}

/** Creating namespaces needs privileges: typically root on Linux. */
export class Network implements Disposable {
  readonly #nodes: Node[] = []

  /** An empty network, or the reason why it cannot be created. */
  static create(): Network | string {
    if (process.platform !== 'linux') return 'network namespaces require Linux'
    removeStale()
    const network = new Network()
    try {
      network.#addRouter()
      return network
    } catch (error) {
      network[Symbol.dispose]()
      return `network namespaces need root and iproute2 (apt-get install iproute2): ${(error as Error).message}`
    }
  }

  #addRouter(): void {
    const router = namespace(ROUTER)
    ip('netns', 'add', router)
    ip('-n', router, 'link', 'set', 'lo', 'up')
    run(['ip', 'netns', 'exec', router, 'sysctl', '-qw', 'net.ipv4.ip_forward=1'])
  }

  add(name: string): NetworkNode {
    const index = this.#nodes.length + 1
    if (index > MAX_NODES) throw new Error(`no more than ${MAX_NODES} nodes`)
    const own = namespace(name)
    const router = namespace(ROUTER)
    const node: Node = {
      name,
      host: `${SUBNET}.${index}.2`,
      cable: `to-${index}`,
      commandFor: (words) => ['ip', 'netns', 'exec', own, ...words],
    }
    this.#nodes.push(node)
    ip('netns', 'add', own)
    ip('-n', own, 'link', 'set', 'lo', 'up')
    const ends = ['eth0', 'netns', own, 'type', 'veth', 'peer', 'name', node.cable, 'netns', router]
    ip('link', 'add', ...ends)
    ip('-n', own, 'address', 'add', `${node.host}/24`, 'dev', 'eth0')
    ip('-n', router, 'address', 'add', `${SUBNET}.${index}.1/24`, 'dev', node.cable)
    ip('-n', own, 'link', 'set', 'eth0', 'up')
    ip('-n', router, 'link', 'set', node.cable, 'up')
    ip('-n', own, 'route', 'add', 'default', 'via', `${SUBNET}.${index}.1`)
    return node
  }

  /** Drops everything between the two nodes from now on, without notifying them. */
  cut(one: NetworkLocation, other: NetworkLocation): void {
    blackhole('add', one, other)
    blackhole('add', other, one)
  }

  heal(one: NetworkLocation, other: NetworkLocation): void {
    blackhole('del', one, other)
    blackhole('del', other, one)
  }

  /**
   * Delays everything that the router sends to a node.
   *
   * @returns why it can't, or undefined.
   */
  delay(node: NetworkNode, ms: number): string | undefined {
    const { cable } = this.#nodes.find(({ name }) => name === node.name)!
    const rule = ['dev', cable, 'root', 'netem', 'delay', `${ms}ms`]
    try {
      run(['tc', '-n', namespace(ROUTER), 'qdisc', 'add', ...rule])
      return undefined
    } catch (error) {
      return `this kernel delays no packets: ${(error as Error).message}`
    }
  }

  /** Takes the network down. Processes in it must have ended. */
  [Symbol.dispose](): void {
    for (const { name } of this.#nodes) remove(namespace(name))
    remove(namespace(ROUTER))
    this.#nodes.length = 0
  }
}

/** Named after this process, so that a later run can clean up after a killed one. */
function namespace(name: string): string {
  return `${PREFIX}${process.pid}-${name}`
}

/** The router drops packets from one to the other. */
function blackhole(verb: 'add' | 'del', from: NetworkLocation, to: NetworkLocation): void {
  const match = ['from', from.host, 'to', to.host]
  ip('-n', namespace(ROUTER), 'rule', verb, ...match, 'priority', '100', 'blackhole')
}

/** Removes networks of processes that are gone, with whatever still runs in them. */
function removeStale(): void {
  const { stdout } = spawnSync('ip', ['netns', 'list'], { encoding: 'utf8' })
  for (const line of (stdout ?? '').split('\n')) {
    const [name = ''] = line.split(' ')
    const pid = Number(OURS.exec(name)?.[1] ?? process.pid)
    if (pid === process.pid || isAlive(pid)) continue
    const inside = spawnSync('ip', ['netns', 'pids', name], { encoding: 'utf8' }).stdout ?? ''
    for (const left of inside.split('\n')) {
      if (left !== '' && isAlive(Number(left))) process.kill(Number(left), 'SIGKILL')
    }
    remove(name)
  }
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch {
    return false
  }
}

function remove(name: string): void {
  spawnSync('ip', ['netns', 'delete', name], { stdio: 'ignore' })
}

function ip(...words: readonly string[]): void {
  run(['ip', ...words])
}

function run([command = '', ...args]: readonly string[]): void {
  const { status, stderr, error } = spawnSync(command, args, { encoding: 'utf8' })
  if (status === 0) return
  const reason = error?.message ?? stderr.trim()
  throw new Error(`${[command, ...args].join(' ')}: ${reason}`)
}
