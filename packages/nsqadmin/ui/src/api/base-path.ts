/** The server's `--base-path`: empty, or a prefix such as `/admin`. */
export const basePath: string = (
  document.querySelector<HTMLMetaElement>('meta[name="base-path"]')?.content ?? ''
).replace(/\/$/, '')
