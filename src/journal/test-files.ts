/** Watches how the files of a disk are opened and closed. Simulated files don't mind, but real ones do. */
import type { Disk } from "./disk.ts";

/** Returns a function that lists what is wrong: files that are still open, and misuse of any file opened from now on. */
export function watchFiles(disk: Disk): () => string[] {
  const open = new Set<{ readonly name: string }>();
  const misuse: string[] = [];
  const openFile = disk.open.bind(disk);
  disk.open = (name, mode) => {
    const file = openFile(name, mode);
    let isSyncing = false;
    const use = (): typeof file => {
      if (!open.has(file)) misuse.push(`${name} is used after it was closed`);
      return file;
    };
    open.add(file);
    return {
      name,
      byteLength: () => use().byteLength(),
      read: (offset, into) => use().read(offset, into),
      write: (offset, bytes) => use().write(offset, bytes),
      syncNow: () => use().syncNow(),
      sync: (done) => {
        isSyncing = true;
        use().sync((error) => {
          isSyncing = false;
          done(error);
        });
      },
      close: () => {
        if (isSyncing) misuse.push(`${name} is closed during its sync`);
        use().close();
        open.delete(file);
      },
    };
  };
  return () => [...misuse, ...Array.from(open, ({ name }) => `${name} is open`)];
}
