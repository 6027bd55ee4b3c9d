import { createLogger, type Logger, MAX_TIMER_MS } from '@tsq/daemon'
import { named } from '@tsq/protocol/system-errors'

import { httpTlsOf } from '../common/client-options.ts'
import { checkPort, makeConsumer } from '../common/clients.ts'
import type { ToolContext } from '../common/run-tool.ts'
import { failWithoutReplay } from '../common/since.ts'
import { ArchiveFolder } from './archive-folder.ts'
import { Discovery, hostAndPort } from './discovery.ts'
import { FileNames, workDirOf } from './file-name.ts'
import { compressionOf, levelOf, type NsqToFileOptions, topicFilter } from './options.ts'
import { TopicArchiver } from './topic-archiver.ts'

/** Archives topics to files: the given ones, or all that nsqlookupd knows. */
export class NsqToFile {
  readonly #options: NsqToFileOptions
  readonly #logger: Logger
  readonly #isWanted: (topic: string) => boolean
  readonly #archivers = new Map<string, TopicArchiver>()
  readonly #discovery: Discovery | undefined
  /** Keeps the process alive when no topic could be started. */
  readonly #keepAlive: NodeJS.Timeout
  readonly #context: Pick<ToolContext, 'end' | 'exit'>
  #hasFailed = false

  /**
   * Starts at once. When files can't be written, it logs why, closes all topics and exits with 1.
   *
   * @throws {FatalError}
   */
  constructor(options: NsqToFileOptions, context: Pick<ToolContext, 'end' | 'exit'>) {
    this.#options = options
    this.#context = context
    this.#logger = createLogger({
      level: levelOf(options.logLevel) ?? 'info',
      prefix: options.logPrefix,
    })
    this.#isWanted = topicFilter(options.topicPattern)
    // A bad address is wrong for all topics, so it is checked before any of them.
    for (const address of options.lookupdHttpAddresses) checkPort(address)
    this.#keepAlive = setInterval(() => undefined, MAX_TIMER_MS)
    if (options.topics.length > 0) {
      this.#addTopics(options.topics)
      return
    }
    this.#discovery = new Discovery({
      lookupds: options.lookupdHttpAddresses.map(hostAndPort),
      tls: httpTlsOf(options.consumerOpt),
      nsqdSecret: options.consumerOpt.connection.authSecret,
      refreshMs: options.topicRefreshMs,
      connectTimeoutMs: options.httpConnectTimeoutMs,
      requestTimeoutMs: options.httpRequestTimeoutMs,
      logger: this.#logger,
      onTopics: (topics) => this.#addTopics(topics),
    })
    this.#discovery.start()
  }

  /** Finishes every file that is open. */
  hangUp(): void {
    for (const archiver of this.#archivers.values()) archiver.hangUp()
  }

  async close(): Promise<void> {
    clearInterval(this.#keepAlive)
    this.#discovery?.close()
    await Promise.all([...this.#archivers.values()].map((archiver) => archiver.close()))
    if (this.#hasFailed) this.#context.exit(1)
  }

  #addTopics(topics: readonly string[]): void {
    for (const topic of topics) {
      if (this.#archivers.has(topic)) continue
      if (!this.#isWanted(topic)) {
        const pattern = this.#options.topicPattern
        this.#logger.warn(`skipping topic ${topic} (doesn't match pattern ${pattern})`)
        continue
      }
      try {
        const archiver = this.#makeArchiver(topic)
        this.#archivers.set(topic, archiver)
        archiver.start()
      } catch (error) {
        // The other topics continue. A discovered topic is retried after the next poll.
        const reason = error instanceof Error ? named(error).message : String(error)
        this.#logger.error(`couldn't create logger for new topic ${topic}: ${reason}`)
      }
    }
  }

  #makeArchiver(topic: string): TopicArchiver {
    const options = this.#options
    const { channel, rotateSize, rotateIntervalMs, gzipLevel } = options
    const compression = compressionOf(options)
    const logger = this.#logger
    const subject = `[${topic}/${channel}] `
    const names = new FileNames(topic, options)
    // An archive must not drop messages, so attempts are unlimited by default.
    const consumer = makeConsumer(
      { program: 'nsq_to_file', topic, channel },
      options,
      {
        maxAttempts: 0,
      },
      // The wait for a sync may be longer than nsqd's timeout.
      { autoTouch: true },
    )
    const onFatal = (error: unknown): void => {
      logger.fatal(`${subject}${error instanceof Error ? named(error).message : String(error)}`)
      this.#hasFailed = true
      this.#context.end()
    }
    failWithoutReplay(consumer, onFatal)
    const folder = new ArchiveFolder({
      workDir: workDirOf(options),
      outputDir: options.outputDir,
      isExclusive: compression !== 'none' || rotateIntervalMs > 0,
      rotateSize,
      compression,
      gzipLevel,
      logger,
      subject,
    })
    return new TopicArchiver(consumer, names, folder, {
      ...options,
      logger,
      subject,
      onFatal,
    })
  }
}
