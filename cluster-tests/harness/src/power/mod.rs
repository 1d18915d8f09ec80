//! Power cuts for nodes on a [`Disk::Image`](crate::Disk::Image).
//!
//! A power cut kills the node and replaces its file system with a clone of the block device, so the page cache is lost.
//! A real kernel may have written part of that cache to disk before the cut. [`Damage`] simulates this by adding
//! unsynced data to the clone.
//!
//! Requires root, loop devices, ext4 and XFS in the kernel, and the programs `mount`, `mkfs.ext4` and `mkfs.xfs`.
//!
//! A failed test keeps `volume.img` in the node's folder. It contains `last-cut.img`, the disk after the last cut and
//! before the restart:
//!
//! ```text
//! mount -o loop volume.img volume && mount -o loop volume/last-cut.img disk
//! ```

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use rustix::process::Signal;

use crate::{Error, Node};

mod damage;
mod image;

pub use damage::{Damage, DamagedFile};
pub(crate) use image::Image;

/// Cuts the power of all `nodes` at once and leaves them stopped. Each file with an unsynced tail gets one of
/// `damages`, chosen independently. Returns those files. Blocks the thread while it remounts the disks.
///
/// # Errors
///
/// A node was never started, its disk is not an image, or a system call fails.
pub async fn cut(nodes: &[Node], damages: &[Damage], random: &mut SmallRng) -> Result<Vec<DamagedFile>, Error> {
    // Use a separate generator: the number of files depends on timing, and must not shift the caller's random sequence.
    let mut random = SmallRng::seed_from_u64(random.random());
    for node in nodes {
        node.process()?.signal(Signal::KILL)?;
    }
    // Clone the disks before the processes exit, so that the power cut can fall in the middle of a sync. A killed
    // process finishes its current sync before it exits, but acknowledges no more writes.
    for node in nodes {
        node.disk(|disk| disk.image()?.capture())?;
    }
    let mut files = Vec::new();
    for node in nodes {
        node.ended().await?;
        files.extend(node.disk(|disk| disk.image()?.switch_to_capture(damages, &mut random))?);
    }
    Ok(files)
}
