//! A hub as it ships, on real sockets: what it tells operators, the files that it shows, what is found and can be taken away, whose data it
//! takes, what becomes of it where its log has no room, what a picture may take of its machine, whom it writes to, who gives it a certificate,
//! what strangers and academics' devices come to, which copies it passes on, and how it takes the place of an older server.

mod bounds;
mod certificate;
mod classic;
mod configuration;
mod copies;
mod devices;
mod downloads;
mod folders;
mod full_disk;
mod health;
mod help;
mod log_size;
mod lone_hub;
mod mail;
mod memory;
mod newest_page;
mod pictures;
mod private_search;
mod published_files;
mod reflection;
mod search;
mod smtp;
mod strangers;
