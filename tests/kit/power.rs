//! Cuts the power of a disk. This needs root and loop devices.
//!
//! The disk is an image with a file system of its own. The shutdown ioctl makes the file system forget at once
//! everything that was not really written, without flushing its log. Killing a process does not show the same,
//! because the data that it wrote stay in the page cache.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use rustix::fs::{FallocateFlags, fallocate};
use rustix::ioctl::{Setter, ioctl, opcode};

use super::book::{Book, Traffic};
use super::http::Http;
use super::orders::Webhook;
use super::skip::skipped;
use super::{CHANNEL, Node, agree, until};

/// `EXT4_IOC_SHUTDOWN`. The ioctl of XFS has the same number.
const SHUTDOWN: rustix::ioctl::Opcode = opcode::read::<u32>(b'X', 125);
/// The flag that leaves the journal unflushed, as when the power fails.
const NO_LOG_FLUSH: u32 = 2;

/// A disk whose power can be cut. It is unmounted and detached when dropped.
pub struct Disk {
    device: String,
    mounted: bool,
    dir: tempfile::TempDir,
}

impl Disk {
    /// Makes and mounts a new ext4 file system of this size. The error says why this machine cannot have one.
    pub fn new(mebibytes: u64) -> Result<Self, String> {
        let dir = tempfile::tempdir().map_err(|error| error.to_string())?;
        let image = dir.path().join("disk.img");
        let file = File::create(&image).map_err(|error| error.to_string())?;
        file.set_len(mebibytes << 20).map_err(|error| error.to_string())?;
        run("mkfs.ext4", &["-q".as_ref(), "-F".as_ref(), &image])?;
        std::fs::create_dir(dir.path().join("mounted")).map_err(|error| error.to_string())?;
        let device = run("losetup", &["-f".as_ref(), "--show".as_ref(), &image])?;
        let mut disk = Self { device: device.trim().into(), mounted: false, dir };
        disk.mount()?;
        Ok(disk)
    }

    /// The path at which it is mounted.
    pub fn path(&self) -> PathBuf {
        self.dir.path().join("mounted")
    }

    fn mount(&mut self) -> Result<(), String> {
        run("mount", &[self.device.as_ref(), &self.path()])?;
        self.mounted = true;
        Ok(())
    }

    /// Cuts the power: from now on nothing reaches the disk, and everything that had not reached it is lost.
    pub fn cut(&self) {
        shutdown(&File::open(self.path()).unwrap());
    }

    /// Fills the disk until `left` bytes are free, or a little less.
    pub fn fill(&self, left: u64) {
        let ballast = File::options().append(true).create(true).open(self.ballast()).unwrap();
        let mut chunk = 64 << 20;
        while chunk >= 4096 {
            let disk = rustix::fs::fstatvfs(&ballast).unwrap();
            let free = disk.f_bfree.saturating_mul(disk.f_frsize);
            let length = ballast.metadata().unwrap().len();
            let fits = free >= left + chunk
                && fallocate(&ballast, FallocateFlags::empty(), length, chunk).is_ok();
            if !fits {
                chunk /= 2;
            }
        }
    }

    /// Frees the space that [`Self::fill`] took.
    pub fn free(&self) {
        std::fs::remove_file(self.ballast()).unwrap();
    }

    fn ballast(&self) -> PathBuf {
        self.path().join("ballast")
    }

    /// Restores the power. Nobody may use the disk meanwhile.
    pub fn restore(&mut self) {
        // A process that another test starts has copies of this one's open files, until its program runs.
        let began = Instant::now();
        while let Err(reason) = run("umount", &[&self.path()]) {
            assert!(began.elapsed() < crate::PATIENCE, "{reason}");
        }
        self.mounted = false;
        self.mount().unwrap();
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // The unmount is lazy, because a process of a failed test may still be ending.
        if self.mounted {
            let _ = run("umount", &["-l".as_ref(), &self.path()]);
        }
        let _ = run("losetup", &["-d".as_ref(), self.device.as_ref()]);
    }
}

#[expect(unsafe_code, reason = "no safe wrapper of this ioctl exists")]
fn shutdown(root: &File) {
    // SAFETY: the ioctl takes a pointer to a u32 and reads it, which is what `Setter` passes.
    unsafe { ioctl(root, Setter::<SHUTDOWN, u32>::new(NO_LOG_FLUSH)) }.unwrap();
}

fn run(program: &str, arguments: &[&Path]) -> Result<String, String> {
    let output = Command::new(program).args(arguments).output();
    let output = output.map_err(|error| format!("{program}: {error}"))?;
    if output.status.success() {
        return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
    }
    Err(format!("{program}: {}", String::from_utf8_lossy(&output.stderr).trim()))
}

/// A disk. If this machine cannot have one, reports a skip.
pub fn disk(mebibytes: u64) -> Option<Disk> {
    crate::skip::needs("root");
    let disk = Disk::new(mebibytes);
    disk.inspect_err(|reason| skipped(&format!("a disk needs root and loop devices: {reason}")))
        .ok()
}

/// Moves a node's data to a disk, and lowers the free space that the node requires.
pub fn move_to(node: &mut Node, disk: &Disk) {
    node.data_dir = disk.path().join(format!("deep/down/node-{}", node.id));
    node.more = "[ingest]\nmin_free_disk = \"4MiB\"\n".into();
}

/// Sends webhooks until `orders` orders were answered 200, cuts the power while more are sent, and starts the nodes
/// again. Returns an error if anything was lost.
pub async fn lose_power(
    disk: &mut Disk,
    nodes: &mut [Node],
    book: &Book,
    orders: usize,
) -> Result<(), String> {
    let ports: Vec<u16> = nodes.iter().map(|node| node.ports[0]).collect();
    let traffic = Traffic::start(book, &ports, 4);
    let letter = send_the_largest(ports[0]).await?;
    traffic.more(orders).await;
    disk.cut();
    for node in &mut *nodes {
        node.kill();
    }
    traffic.stop().await;
    disk.restore();
    for node in &mut *nodes {
        node.try_start().await.map_err(|reason| format!("it does not open: {reason}"))?;
    }
    let running: Vec<&Node> = nodes.iter().collect();
    let back = until("the cluster works again", async || {
        // A node whose disk forgot everything would wait for ever to be founded.
        let status = running[0].try_get("/cluster/status").await?;
        let forgot = status["role"] == "uninitialised";
        let ready = running[0].api("GET", "/readyz?leader", &[], "").await.ok()?;
        (forgot || ready.status == 200).then_some(!forgot)
    })
    .await;
    if !back {
        return Err("it opens empty".into());
    }
    agree(&running).await;
    let missing = book.missing(running[0]).await;
    if !missing.is_empty() {
        return Err(format!("{} orders that were answered 200 are lost", missing.len()));
    }
    let letters = running[0].list("/v1/topics/deliveries/dead", 10).await;
    let whole = |kept: &serde_json::Value| {
        kept["delivery"] == format!("{CHANNEL}:{letter}")
            && kept["body"].as_str().is_some_and(|body| body.len() == LARGEST)
    };
    if !letters.iter().any(whole) {
        return Err(format!("the dead letter {letter} is lost"));
    }
    Ok(())
}

/// The size of the largest body that a node accepts.
const LARGEST: usize = 1 << 20;

/// Sends an authentic webhook that cannot be parsed. Its whole body is stored in the inbox, the log and the history,
/// and it is the largest record that this product writes.
async fn send_the_largest(port: u16) -> Result<String, String> {
    let noise = (0..LARGEST).map(|n| b'a' + u8::try_from(n * n / 7 % 26).unwrap());
    let id = format!("large-{}", super::unique());
    let letter = Webhook::new("orders/create", id, noise.collect::<Vec<u8>>());
    let response = letter.send(&Http::new(), port).await?;
    assert_eq!(response.status, 202, "{}", response.text());
    Ok(letter.id)
}

/// Asserts that all directories for pages too large for their database exist and are empty. Such pages are never
/// synced, so that the database would not open after a power loss.
pub fn assert_no_blobs(dir: &Path) {
    let mut seen = 0;
    let mut left = vec![dir.to_path_buf()];
    while let Some(dir) = left.pop() {
        for entry in std::fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && path.file_name().is_some_and(|name| name == "blobs") {
                let blobs = std::fs::read_dir(&path).unwrap().count();
                assert_eq!(blobs, 0, "{} has blobs", path.display());
                seen += 1;
            } else if path.is_dir() {
                left.push(path);
            }
        }
    }
    assert!(seen >= 2, "inbox and history should be there, {seen} databases are");
}
