/** What a container engine would be asked to run. */
export interface Container {
  readonly name: string
  /** The DNS names that resolve to it. */
  readonly hostNames: readonly string[]
  /** `$(POD_IP)` stands for its address. */
  readonly command: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** Mount points of empty volumes. */
  readonly volumes: readonly string[]
  /** Contents by path. */
  readonly files: Readonly<Record<string, string>>
  readonly user: { readonly uid: number; readonly gid: number }
  /** The owner of its volumes. Only the owner and the group can write them. */
  readonly volumeOwner: { readonly uid: number; readonly gid: number }
  /** As `port/path`. */
  readonly probes: { readonly ready?: string | undefined; readonly live?: string | undefined }
  readonly preStop?: readonly string[] | undefined
}
