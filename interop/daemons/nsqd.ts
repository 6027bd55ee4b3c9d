import { DaemonProcess, TempFolder } from '@tsq/testing'
import { type Binary, commandOf } from './command.ts'

export const nsqdBinaries: Readonly<Record<Binary, string>> = {
  ours: 'our nsqd',
  reference: 'nsqd 1.3.0',
}

interface NsqdStats {
  readonly topics: readonly TopicStats[]
}

export interface TopicStats {
  readonly topic_name: string
  readonly depth: number
  readonly message_count: number
  readonly message_bytes: number
  readonly paused: boolean
  /** Only from ours, and only if there are any. */
  readonly duplicate_count?: number
  readonly channels: readonly ChannelStats[]
}

export interface ChannelStats {
  readonly channel_name: string
  readonly depth: number
  readonly in_flight_count: number
  readonly deferred_count: number
  readonly message_count: number
  readonly requeue_count: number
  readonly timeout_count: number
  readonly client_count: number
  readonly paused: boolean
}

/** Starts an nsqd on ports of the system's choosing, over a new data folder; resolves when it listens. */
export async function startNsqd({
  binary,
  flags = [],
}: {
  readonly binary: Binary
  readonly flags?: readonly string[]
}): Promise<RunningNsqd> {
  const command = await commandOf(binary, 'nsqd')
  const folder = new TempFolder('interop-nsqd')
  const hasHttps = flags.some((flag) => /^--https-address=./.test(flag))
  const process = new DaemonProcess(
    [
      ...command,
      `--data-path=${folder.path}`,
      '--tcp-address=127.0.0.1:0',
      '--http-address=127.0.0.1:0',
      '--broadcast-address=127.0.0.1',
      ...flags,
    ],
    hasHttps ? ['TCP', 'HTTP', 'HTTPS'] : ['TCP', 'HTTP'],
  )
  try {
    await process.listening()
  } catch (error) {
    folder[Symbol.dispose]()
    throw error
  }
  return new RunningNsqd(process, folder)
}

/** An nsqd process. Disposing of it stops it and removes its data folder. */
export class RunningNsqd implements AsyncDisposable {
  readonly #process: DaemonProcess
  readonly #folder: TempFolder
  #stopping: Promise<void> | undefined

  constructor(process: DaemonProcess, folder: TempFolder) {
    this.#process = process
    this.#folder = folder
  }

  get tcpAddress(): string {
    return this.#process.tcpAddress
  }

  get httpAddress(): string {
    return this.#process.httpAddress
  }

  get httpsAddress(): string {
    return this.#process.httpsAddress
  }

  /** The end of its log, to go under an error message. */
  lastLines(): string {
    return `; its log ends:\n${this.#process.output}`
  }

  async stats(topic: string): Promise<TopicStats | undefined> {
    const response = await fetch(`http://${this.httpAddress}/stats?format=json&topic=${topic}`)
    const stats: NsqdStats = JSON.parse(await response.text())
    return stats.topics?.find(({ topic_name }) => topic_name === topic)
  }

  async post(pathAndQuery: string, body = ''): Promise<void> {
    const url = `http://${this.httpAddress}${pathAndQuery}`
    const response = await fetch(url, { method: 'POST', body })
    if (!response.ok) throw new Error(`${pathAndQuery} answered ${response.status}`)
  }

  /** Sends SIGTERM, then SIGKILL after a timeout, and removes its data. Rejects if it had to be killed. */
  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop())
  }

  /** Its machine is lost: it is killed, and its data are gone. */
  lose(): Promise<void> {
    return (this.#stopping ??= this.#lose())
  }

  async #lose(): Promise<void> {
    await this.#process.end('SIGKILL')
    this.#folder[Symbol.dispose]()
  }

  async #stop(): Promise<void> {
    const { code, signal } = await this.#process.stop()
    this.#folder[Symbol.dispose]()
    if (code !== 0) throw new Error(`nsqd ended with ${code ?? signal}${this.lastLines()}`)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}
