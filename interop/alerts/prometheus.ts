import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { findFreePort, TempFolder, until } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'

type Labels = Readonly<Record<string, string>>

export interface Alert {
  readonly labels: Labels
  readonly annotations: Labels
  readonly state: 'pending' | 'firing'
}

/** A Prometheus server with the shipped rules, unchanged. */
export class Prometheus implements AsyncDisposable {
  readonly #folder = new TempFolder('prometheus')
  readonly #address: string
  readonly #child: ChildProcess
  readonly #exited: Promise<unknown>

  static async start(): Promise<Prometheus> {
    return new Prometheus(`127.0.0.1:${await findFreePort()}`)
  }

  private constructor(address: string) {
    const folder = this.#folder
    const config = {
      global: { scrape_interval: '5s', evaluation_interval: '5s' },
      rule_files: [join(repositoryFolder, 'contrib/prometheus/tsq-nsqd.rules.yml')],
      scrape_configs: [
        { job_name: 'nsqd', file_sd_configs: [{ files: ['*.json'], refresh_interval: '5s' }] },
      ],
    }
    writeFileSync(folder.at('config.yml'), JSON.stringify(config))
    const flags = [
      `--config.file=${folder.at('config.yml')}`,
      `--storage.tsdb.path=${folder.at('data')}`,
      `--web.listen-address=${address}`,
      '--log.level=warn',
    ]
    this.#address = address
    this.#child = spawn('prometheus', flags, { stdio: ['ignore', 'ignore', 'inherit'] })
    this.#exited = once(this.#child, 'exit')
  }

  /** Resolves once all targets have been scraped. */
  async scrape(job: string, targets: readonly string[]): Promise<void> {
    const file = this.#folder.at(job)
    writeFileSync(file, JSON.stringify([{ targets, labels: { job } }]))
    renameSync(file, `${file}.json`)
    const areUp = async (): Promise<boolean> =>
      (await this.#query(`up{job="${job}"} == 1`).catch(() => [])).length === targets.length
    await until(`${job} is scraped`, areUp, { timeoutMs: 90_000, everyMs: 1_000 })
  }

  /** The pending and firing alerts. */
  async alerts(job: string): Promise<Alert[]> {
    const { alerts } = await this.#get<{ alerts: Alert[] }>('alerts')
    return alerts.filter(({ labels }) => labels['job'] === job)
  }

  /** The name of each alert that has ever fired, once for each set of labels. */
  async fired(job: string): Promise<string[]> {
    const series = await this.#query(`max_over_time(ALERTS{job="${job}",alertstate="firing"}[1h])`)
    return series.map(({ metric }) => metric['alertname']!)
  }

  async #query(query: string): Promise<{ metric: Labels }[]> {
    return (
      await this.#get<{ result: { metric: Labels }[] }>(`query?query=${encodeURIComponent(query)}`)
    ).result
  }

  async #get<T>(route: string): Promise<T> {
    const response = await fetch(`http://${this.#address}/api/v1/${route}`)
    return ((await response.json()) as { data: T }).data
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.#exited
    this.#folder[Symbol.dispose]()
  }
}
