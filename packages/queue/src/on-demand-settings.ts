// The settings that have a cost, and so are turned on only by the first job that needs them.

export type OnDemandSetting = 'priorities' | 'message_retries'

export interface SettingsHost {
  /** Declares `yes` as the setting's default, and resolves to the value that is in effect. */
  turnOn(setting: OnDemandSetting): Promise<string | undefined>
  onError(error: Error): void
  onWarning(text: string): void
}

export class OnDemandSettings {
  readonly #host: SettingsHost
  /**
   * Maps each setting that a job has needed to the request that turns the setting on. A failed
   * request leaves `undefined`, so the next job tries again.
   */
  readonly #requests = new Map<OnDemandSetting, Promise<void> | undefined>()

  constructor(host: SettingsHost) {
    this.#host = host
  }

  /**
   * Turns a setting on. Calls share one request, until that request fails or the queue is declared
   * again.
   */
  enable(setting: OnDemandSetting): Promise<void> {
    const request = this.#requests.get(setting) ?? this.#turnOn(setting)
    this.#requests.set(setting, request)
    return request
  }

  /**
   * Repeats the failed requests.
   *
   * @param isRepeat whether the queue has been declared again. All requests are then repeated,
   * since the topic may have been deleted or a node may be new.
   */
  onDeclared(isRepeat: boolean): void {
    for (const [setting, request] of this.#requests) {
      if (request !== undefined && !isRepeat) continue
      this.#requests.set(setting, undefined)
      this.enable(setting).catch((error: Error) => this.#host.onError(error))
    }
  }

  async #turnOn(setting: OnDemandSetting): Promise<void> {
    const value = await this.#host.turnOn(setting).catch((error: unknown) => {
      this.#requests.set(setting, undefined)
      throw error
    })
    if (value !== 'yes')
      this.#host.onWarning(`an option of a job has no effect, because ${setting}=no is set`)
  }
}
