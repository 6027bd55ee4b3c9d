import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

import { DaemonProcess, scriptOf, TempFolder } from '@tsq/testing'

export const ROOT = path.resolve(import.meta.dirname, '../../..')
export const GUIDES = path.join(ROOT, 'docs/guides/companions')
export const [KEY, SECRET] = ['app', '0123456789abcdef0123456789abcdef']
const TSQ = [process.execPath, scriptOf('tsq')]

/** The code blocks of one language in a feeds guide. */
export function blocksOf(page: string, language: string): string[] {
  const text = readFileSync(path.join(GUIDES, page), 'utf8')
  return [...text.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))].map(
    ([, block]) => block!,
  )
}

/** An nsqd, and `tsq feeds` started on it as the guides do: with a configuration file and a secret. */
export class GuideFeeds implements AsyncDisposable {
  readonly folder = new TempFolder('feeds-guide')
  readonly #flags = ['--http-address=127.0.0.1:0', `--data-path=${this.folder.path}`]
  readonly #nsqd = new DaemonProcess([...TSQ, 'nsqd', '--tcp-address=127.0.0.1:0', ...this.#flags])

  static async start(): Promise<GuideFeeds> {
    const service = new GuideFeeds()
    writeFileSync(service.folder.at('secrets'), `${KEY}:${SECRET}\n`)
    await service.#nsqd.listening()
    return service
  }

  async run(configuration: string): Promise<DaemonProcess> {
    writeFileSync(this.folder.at('feeds.toml'), configuration)
    const flags = [
      `--config=${this.folder.at('feeds.toml')}`,
      `--api-secret-file=${this.folder.at('secrets')}`,
      `--nsqd-tcp-address=${this.#nsqd.tcpAddress}`,
      '--realtime-address=127.0.0.1:0',
    ]
    const feeds = new DaemonProcess([...TSQ, 'feeds', ...flags, ...this.#flags], ['HTTP'])
    await feeds.listening()
    return feeds
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#nsqd.stop()
    this.folder[Symbol.dispose]()
  }
}
