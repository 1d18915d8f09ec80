//! The memory that this process may use.

use std::fs::read_to_string;
use std::path::Path;

/// The machine's memory, or the lowest limit of the control groups around this process. `root` is `/` outside tests.
pub(super) fn memory_bytes(root: &Path) -> Option<u64> {
    let read = |path: &Path| read_to_string(root.join(path)).unwrap_or_default();
    let meminfo = read("proc/meminfo".as_ref());
    let kib = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:")?.trim().strip_suffix(" kB")?.parse().ok());
    let mut limits = Vec::from_iter(kib.map(|kib: u64| kib << 10));
    for line in read("proc/self/cgroup".as_ref()).lines() {
        let (mount, file, group) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("sys/fs/cgroup", "memory.max", group),
            [_, "memory", group] => ("sys/fs/cgroup/memory", "memory.limit_in_bytes", group),
            _ => continue,
        };
        // A container sees its own group at the top of the mount.
        let groups = Path::new(group.trim_start_matches('/')).ancestors();
        limits.extend(groups.filter_map(|at| read(&Path::new(mount).join(at).join(file)).trim().parse::<u64>().ok()));
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn detect(files: &[(&str, &str)]) -> Option<u64> {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        memory_bytes(root.path())
    }

    #[test]
    fn lowest_limit_counts() {
        let machine = ("proc/meminfo", "MemTotal:       8 kB\nMemFree: 1 kB\n");
        let (v1, v2) = (("proc/self/cgroup", "5:cpu:/\n4:memory:/a/b\n"), ("proc/self/cgroup", "0::/a/b\n"));
        let unlimited = ("sys/fs/cgroup/a/b/memory.max", "max\n");
        assert_eq!(detect(&[]), None);
        assert_eq!(detect(&[machine, v2, unlimited]), Some(8_192));
        assert_eq!(detect(&[machine, v2, unlimited, ("sys/fs/cgroup/a/memory.max", "100\n")]), Some(100));
        assert_eq!(detect(&[machine, v1, ("sys/fs/cgroup/memory/memory.limit_in_bytes", "200\n")]), Some(200));
    }
}
