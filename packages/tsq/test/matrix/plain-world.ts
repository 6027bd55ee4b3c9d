// Nodes without NATS in this process. They have two nsqlookupds, and commands are given one.

import { cpSync, mkdtempSync, statSync } from 'node:fs'
import path from 'node:path'
import type { TestContext } from 'node:test'

import { createLogger } from '@tsq/daemon'
import { Nsqd, type NsqdOptions } from '@tsq/nsqd'
import { Nsqlookupd } from '@tsq/nsqlookupd'
import { findFreePort, TempFolder, until } from '@tsq/testing'

import { tsq } from '../support/tsq.ts'
import { type Node, World } from './world.ts'

const LOCAL = {
  tcpAddress: '127.0.0.1:0',
  httpAddress: '127.0.0.1:0',
  broadcastAddress: '127.0.0.1',
}

interface PlainNode extends Node {
  nsqd: Nsqd
  isRunning: boolean
  /** A copy of its data path at the moment of a kill. */
  killedPath?: string
}

export class PlainWorld extends World {
  readonly nodes: PlainNode[] = []
  readonly lookupds: Nsqlookupd[] = []
  readonly #folder = new TempFolder('matrix')
  readonly #options: Partial<NsqdOptions>
  #lastId = 0

  private constructor(options: Partial<NsqdOptions>) {
    super('without NATS')
    this.#options = options
  }

  static async start(t: TestContext, options: Partial<NsqdOptions> = {}): Promise<PlainWorld> {
    const world = new PlainWorld(options)
    t.after(() => world.#close())
    world.lookupds.push(await Nsqlookupd.start(LOCAL), await Nsqlookupd.start(LOCAL))
    await world.add()
    await world.add()
    return world
  }

  override get first(): PlainNode {
    return this.nodes[0]!
  }

  protected get flags(): string[] {
    return [`--lookupd-http-address=${this.lookupds[0]!.httpAddress}`]
  }

  async add(options: Partial<NsqdOptions> = {}): Promise<void> {
    // The node may restart on this port, which no other socket may take meanwhile.
    const httpAddress = `127.0.0.1:${await findFreePort()}`
    const own = { nodeId: ++this.#lastId, dataPath: this.#newPath(), httpAddress }
    this.nodes.push(await this.#start({ ...own, ...options }))
    await this.settle()
  }

  async stop(node: PlainNode): Promise<void> {
    node.isRunning = false
    await node.nsqd.close()
    await this.settle()
  }

  /** A node in this process cannot be killed, so it returns with what its disk had before the stop. */
  async kill(node: PlainNode): Promise<void> {
    node.killedPath = this.#newPath()
    cpSync(node.nsqd.options.dataPath, node.killedPath, {
      recursive: true,
      filter: (file) => !statSync(file).isSocket(),
    })
    await this.stop(node)
  }

  async restart(node: PlainNode): Promise<void> {
    const { nodeId } = node.nsqd.options
    const dataPath = node.killedPath ?? node.nsqd.options.dataPath
    const again = await this.#start({ nodeId, dataPath, httpAddress: node.address })
    this.nodes[this.nodes.indexOf(node)] = again
    await this.settle()
  }

  async settle(): Promise<void> {
    for (const { nsqd } of this.nodes) {
      if (nsqd.isDraining && nsqd.messagesLeft === 0) await nsqd.drained.then(() => nsqd.close())
    }
    await until('restarted nodes know their channels', () =>
      this.nodes.every(
        ({ nsqd, isRunning }) =>
          !isRunning || nsqd.broker.list().every(({ own }) => own.cleaner.keptFrom === Infinity),
      ),
    )
    await until('the topics deliver', () =>
      this.nodes.every(
        ({ nsqd, isRunning }) =>
          !isRunning || nsqd.broker.list().every(({ own }) => !own.fanout.isSuspended),
      ),
    )
    const wanted = (): string =>
      this.running
        .map(({ address }) => address.split(':')[1]!)
        .toSorted()
        .join()
    for (const { httpAddress } of this.lookupds) {
      await until('nsqlookupd lists the running nodes', async () => {
        const response = await fetch(`http://${httpAddress}/nodes`)
        const { producers } = (await response.json()) as { producers: { http_port: number }[] }
        return (
          producers
            .map(({ http_port: port }) => String(port))
            .toSorted()
            .join() === wanted()
        )
      })
    }
  }

  async backUpAndRestore(): Promise<string> {
    let output = ''
    const restored: string[] = []
    for (const { nsqd } of this.nodes) {
      const [dataPath, file] = [this.#newPath(), path.join(this.#newPath(), 'backup')]
      for (const words of [
        ['backup', nsqd.options.dataPath, file],
        ['restore', file, dataPath],
      ]) {
        const { code, out, err } = await tsq(...words)
        if (code !== 0) throw new Error(err)
        output += out + err
      }
      restored.push(dataPath)
    }
    for (const node of this.nodes) await this.stop(node)
    const former = this.nodes.splice(0)
    for (const dataPath of restored) await this.add({ dataPath })
    // Discovery cannot tell that the nodes have returned at other addresses.
    for (const { address } of former) {
      if (!this.nodes.some((one) => one.address === address)) await this.must(`forget ${address}`)
    }
    return output
  }

  #newPath(): string {
    return mkdtempSync(path.join(this.#folder.path, 'node-'))
  }

  async #start(options: Partial<NsqdOptions>): Promise<PlainNode> {
    const log: string[] = []
    const nsqlookupdTcpAddresses = this.lookupds.map(({ tcpAddress }) => tcpAddress)
    const nsqd = await Nsqd.start(
      { ...LOCAL, ackAfter: 'write', nsqlookupdTcpAddresses, ...this.#options, ...options },
      createLogger({ destination: { write: (line: string) => void log.push(line) } }),
    )
    const node = { nsqd, address: nsqd.httpAddress, isRunning: true, log }
    void nsqd.drained.then(() => (node.isRunning = false))
    return node
  }

  async #close(): Promise<void> {
    await Promise.all(this.nodes.map(({ nsqd }) => nsqd.close()))
    await Promise.all(this.lookupds.map((lookupd) => lookupd.close()))
    this.#folder[Symbol.dispose]()
  }
}
