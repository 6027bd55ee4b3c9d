// Names from the reader's own program that the examples use.

import type { Server } from 'node:http'
import type { Socket } from 'node:net'
import type { StreamClient } from 'getstream'
import type { Consumer, ConsumerOptions, EventBus, Producer } from 'tsq'

declare global {
  type Order = { readonly id: number }
  function bill(order: Order): Promise<void>
  function charge(order: Order): Promise<void>
  const body: Buffer
  function saveAll(rows: unknown[]): Promise<number[]>
  const where: { topic: string; channel: string; nsqd: string }
  const bus: EventBus
  const producer: Producer
  const broker: { close(): Promise<void> }
  const consumer: Consumer
  const client: StreamClient
  const app: { listen(port: number): Server }
  const socket: Socket
  const AppModule: unknown
  const NsqServer: new (options: Omit<ConsumerOptions, 'topic' | 'channel'>) => object
}
