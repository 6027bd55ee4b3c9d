/** The failure that an acknowledged message survives. */
export type Level = 'a killed process' | 'a power cut'

/** A queue, as an application sees it through the broker's own client. */
export interface Queue extends AsyncDisposable {
  /** Resolves when the message is acknowledged. */
  publish(body: Buffer): Promise<unknown>
  /** Passes each message to the handler and finishes it, with up to 1,000 in flight. */
  consume(onMessage: (body: Buffer) => void): Promise<void>
}

export interface Broker {
  readonly name: string
  /** Undefined if it cannot give exactly that guarantee. */
  flags(level: Level): readonly string[] | undefined
  /** Starts a server on an empty folder, with a queue in it. */
  start(folder: string, flags: readonly string[]): Promise<Queue>
}

/** Maximum number of messages in flight. */
export const IN_FLIGHT = 1_000
export const QUEUE = 'bench'
