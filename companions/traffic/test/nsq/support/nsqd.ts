import { DaemonProcess, scriptOf, TempFolder } from '@tsq/testing'

const OURS = scriptOf('nsqd')

/** A temporary nsqd: tsq's, or the program that `TSQ_NSQD` names. */
export class TestNsqd implements AsyncDisposable {
  readonly process: DaemonProcess
  readonly #folder: TempFolder

  private constructor(process: DaemonProcess, folder: TempFolder) {
    this.process = process
    this.#folder = folder
  }

  static async start(...flags: readonly string[]): Promise<TestNsqd> {
    const folder = new TempFolder('sniffed')
    const other = process.env['TSQ_NSQD']
    const program = other === undefined ? [process.execPath, OURS] : [other]
    const daemon = new DaemonProcess([
      ...program,
      '--tcp-address=127.0.0.1:0',
      '--http-address=127.0.0.1:0',
      `--data-path=${folder.path}`,
      ...flags,
    ])
    await daemon.listening()
    return new TestNsqd(daemon, folder)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.process.stop()
    this.#folder[Symbol.dispose]()
  }
}
