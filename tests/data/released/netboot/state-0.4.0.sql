-- Written by the netboot server of 0.4.0. test_migration.py describes the machines.
BEGIN TRANSACTION;
CREATE TABLE addresses (
    address TEXT PRIMARY KEY,
    machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE
) STRICT, WITHOUT ROWID;
INSERT INTO "addresses" VALUES('10.0.0.10',1);
INSERT INTO "addresses" VALUES('10.0.0.11',2);
INSERT INTO "addresses" VALUES('10.0.0.12',3);
INSERT INTO "addresses" VALUES('10.0.0.13',4);
INSERT INTO "addresses" VALUES('10.0.0.14',5);
INSERT INTO "addresses" VALUES('10.0.0.15',6);
INSERT INTO "addresses" VALUES('10.0.0.16',7);
INSERT INTO "addresses" VALUES('10.0.0.17',8);
INSERT INTO "addresses" VALUES('10.0.0.18',9);
INSERT INTO "addresses" VALUES('10.0.0.19',10);
INSERT INTO "addresses" VALUES('10.0.0.20',11);
INSERT INTO "addresses" VALUES('10.0.0.21',12);
INSERT INTO "addresses" VALUES('10.0.0.22',13);
INSERT INTO "addresses" VALUES('10.0.0.23',16);
INSERT INTO "addresses" VALUES('10.0.0.24',19);
INSERT INTO "addresses" VALUES('10.0.0.25',20);
INSERT INTO "addresses" VALUES('10.0.0.26',21);
CREATE TABLE events (
    id INTEGER PRIMARY KEY,
    machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE,
    attempt INTEGER NOT NULL,
    at REAL NOT NULL,
    kind TEXT NOT NULL,
    text TEXT NOT NULL
) STRICT;
INSERT INTO "events" VALUES(1,1,1,1.79953387044235897e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(2,1,1,1.79953387044289875e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(3,1,1,1.79953387049579525e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(4,1,1,1.7995338705011661e+09,'news','plan made');
INSERT INTO "events" VALUES(5,1,1,1.79953387050507402e+09,'news','disks ready');
INSERT INTO "events" VALUES(6,1,1,1.79953387050539946e+09,'news','image unpacked');
INSERT INTO "events" VALUES(7,1,1,1.79953387050583219e+09,'installed','installed');
INSERT INTO "events" VALUES(8,1,1,1.7995338705063672e+09,'ready','ready');
INSERT INTO "events" VALUES(9,2,1,1.79953387050687384e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(10,2,1,1.79953387050710964e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(11,2,1,1.79953387051132822e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(12,2,1,1.7995338705211668e+09,'news','plan made');
INSERT INTO "events" VALUES(13,2,1,1.79953387052153754e+09,'news','disks ready');
INSERT INTO "events" VALUES(14,2,1,1.79953387052178835e+09,'news','image unpacked');
INSERT INTO "events" VALUES(15,2,1,1.79953387052217054e+09,'installed','installed');
INSERT INTO "events" VALUES(16,3,1,1.79953387052262687e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(17,3,1,1.79953387052282476e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(18,3,1,1.79953387053039121e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(19,3,1,1.79953387053714275e+09,'news','plan made');
INSERT INTO "events" VALUES(20,3,1,1.79953387053748416e+09,'news','disks ready');
INSERT INTO "events" VALUES(21,3,1,1.7995338705377345e+09,'news','image unpacked');
INSERT INTO "events" VALUES(22,3,1,1.79953387053810286e+09,'installed','installed');
INSERT INTO "events" VALUES(23,3,1,1.79953387053846931e+09,'failed','no pool');
INSERT INTO "events" VALUES(24,4,1,1.79953387053883528e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(25,4,1,1.79953387053902864e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(26,4,1,1.79953387054725027e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(27,4,1,1.79953387054917526e+09,'news','plan made');
INSERT INTO "events" VALUES(28,4,1,1.79953387055060863e+09,'news','disks ready');
INSERT INTO "events" VALUES(29,4,1,1.79953387055087447e+09,'news','image unpacked');
INSERT INTO "events" VALUES(30,4,1,1.79953387055288791e+09,'installed','installed');
INSERT INTO "events" VALUES(31,4,1,1.79953387055340194e+09,'failed','no pool');
INSERT INTO "events" VALUES(32,4,1,1.79953387055388569e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(33,5,1,1.79953387055427122e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(34,5,1,1.79953387055446624e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(35,5,1,1.7995338705651803e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(36,5,1,1.79953387056591749e+09,'news','plan made');
INSERT INTO "events" VALUES(37,5,1,1.79953387056617641e+09,'news','disks ready');
INSERT INTO "events" VALUES(38,5,1,1.79953387056639719e+09,'news','image unpacked');
INSERT INTO "events" VALUES(39,5,1,1.7995338705667293e+09,'installed','installed');
INSERT INTO "events" VALUES(40,5,1,1.79953387056709885e+09,'failed','no pool');
INSERT INTO "events" VALUES(41,5,1,1.79953387056744122e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(42,5,2,1.79953387056771969e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(43,6,1,1.7995338705680859e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(44,6,1,1.79953387056828832e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(45,6,1,1.79953387057251381e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(46,6,1,1799533870.57728,'news','plan made');
INSERT INTO "events" VALUES(47,6,1,1.79953387057754945e+09,'news','disks ready');
INSERT INTO "events" VALUES(48,6,1,1.79953387057776784e+09,'news','image unpacked');
INSERT INTO "events" VALUES(49,6,1,1.79953387057811617e+09,'installed','installed');
INSERT INTO "events" VALUES(50,6,1,1.79953387057845377e+09,'failed','no pool');
INSERT INTO "events" VALUES(51,6,1,1.79953387057877421e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(52,6,1,1.79953387057908797e+09,'approved','approve was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(53,7,1,1.79953387058088183e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(54,7,1,1.79953387058112263e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(55,7,1,1.79953387058957457e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(56,7,1,1.79953387059013938e+09,'news','plan made');
INSERT INTO "events" VALUES(57,7,1,1.79953387059037637e+09,'news','disks ready');
INSERT INTO "events" VALUES(58,7,1,1.79953387059059619e+09,'news','image unpacked');
INSERT INTO "events" VALUES(59,7,1,1.79953387059091091e+09,'installed','installed');
INSERT INTO "events" VALUES(60,7,1,1.79953387059127092e+09,'ready','ready');
INSERT INTO "events" VALUES(61,7,2,1.79953387059163761e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(62,7,2,1.79953387059167075e+09,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(63,8,1,1.79953387059199738e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(64,8,1,1.79953387059222459e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(65,8,1,1.7995338705962212e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(66,8,1,1.79953387060130143e+09,'news','plan made');
INSERT INTO "events" VALUES(67,8,1,1.79953387060166549e+09,'news','disks ready');
INSERT INTO "events" VALUES(68,8,1,1.79953387060188961e+09,'news','image unpacked');
INSERT INTO "events" VALUES(69,8,1,1.79953387060224246e+09,'installed','installed');
INSERT INTO "events" VALUES(70,8,1,1.79953387060258412e+09,'ready','ready');
INSERT INTO "events" VALUES(71,8,2,1.79953387060294604e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(72,8,2,1.79953387060297799e+09,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(73,8,2,1.79953387060327768e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(74,9,1,1.79953387060361909e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(75,9,1,1.7995338706038134e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(76,9,1,1.79953387061198306e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(77,9,1,1.7995338706126213e+09,'news','plan made');
INSERT INTO "events" VALUES(78,9,1,1.79953387061288642e+09,'news','disks ready');
INSERT INTO "events" VALUES(79,9,1,1.79953387061312866e+09,'news','image unpacked');
INSERT INTO "events" VALUES(80,9,1,1.79953387061343073e+09,'installed','installed');
INSERT INTO "events" VALUES(81,9,1,1.7995338706137638e+09,'ready','ready');
INSERT INTO "events" VALUES(82,9,2,1.79953387061413955e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(83,9,2,1799533870.61417,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(84,9,2,1.79953387061444115e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(85,9,3,1.79953387061471486e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(86,10,1,1.7995338706150527e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(87,10,1,1.79953387061524367e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(88,10,1,1.79953387062352681e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(89,10,1,1.79953387062423968e+09,'news','plan made');
INSERT INTO "events" VALUES(90,10,1,1.7995338706244595e+09,'news','disks ready');
INSERT INTO "events" VALUES(91,10,1,1.79953387062467527e+09,'news','image unpacked');
INSERT INTO "events" VALUES(92,10,1,1.79953387062501478e+09,'installed','installed');
INSERT INTO "events" VALUES(93,10,1,1.799533870625355e+09,'ready','ready');
INSERT INTO "events" VALUES(94,10,2,1799533870.6257,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(95,10,2,1799533870.62573,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(96,10,2,1.79953387063336873e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(97,10,2,1.79953387063421106e+09,'failed','no disk');
INSERT INTO "events" VALUES(98,11,1,1799533870.63462,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(99,11,1,1.79953387063481783e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(100,11,1,1.79953387064353704e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(101,11,1,1.79953387064420247e+09,'news','plan made');
INSERT INTO "events" VALUES(102,11,1,1.79953387064443969e+09,'news','disks ready');
INSERT INTO "events" VALUES(103,11,1,1.79953387064465713e+09,'news','image unpacked');
INSERT INTO "events" VALUES(104,11,1,1.79953387064500641e+09,'installed','installed');
INSERT INTO "events" VALUES(105,11,1,1.7995338706453557e+09,'ready','ready');
INSERT INTO "events" VALUES(106,11,2,1.7995338706457076e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(107,11,2,1.7995338706457386e+09,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(108,11,2,1.79953387065270972e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(109,11,2,1.79953387065321326e+09,'news','plan made');
INSERT INTO "events" VALUES(110,11,2,1.79953387065357923e+09,'failed','no disk');
INSERT INTO "events" VALUES(111,11,2,1.79953387065391182e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(112,12,1,1.79953387065426516e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(113,12,1,1.79953387065445232e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(114,12,1,1.79953387066257262e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(115,12,1,1.79953387066324806e+09,'news','plan made');
INSERT INTO "events" VALUES(116,12,1,1.79953387066347694e+09,'news','disks ready');
INSERT INTO "events" VALUES(117,12,1,1.79953387066369295e+09,'news','image unpacked');
INSERT INTO "events" VALUES(118,12,1,1.7995338706639924e+09,'installed','installed');
INSERT INTO "events" VALUES(119,12,1,1.79953387066433692e+09,'ready','ready');
INSERT INTO "events" VALUES(120,12,2,1.79953387066469836e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(121,12,2,1.79953387066473031e+09,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(122,12,2,1.79953387066869831e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(123,12,2,1.7995338706734004e+09,'news','plan made');
INSERT INTO "events" VALUES(124,12,2,1.7995338706736474e+09,'news','disks ready');
INSERT INTO "events" VALUES(125,12,2,1799533870.674,'failed','no disk');
INSERT INTO "events" VALUES(126,13,1,1.7995338706743865e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(127,13,1,1.79953387067457509e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(128,13,1,1.79953387067868566e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(129,13,1,1.79953387067927908e+09,'news','plan made');
INSERT INTO "events" VALUES(130,13,1,1.7995338706810224e+09,'news','disks ready');
INSERT INTO "events" VALUES(131,13,1,1.79953387068129873e+09,'news','image unpacked');
INSERT INTO "events" VALUES(132,13,1,1.79953387068163156e+09,'installed','installed');
INSERT INTO "events" VALUES(133,13,1,1.79953387068195915e+09,'ready','ready');
INSERT INTO "events" VALUES(134,13,2,1.79953387068234062e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(135,13,2,1.79953387068237185e+09,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(136,13,2,1.79953387069075512e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(137,14,1,1.79953387069129824e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(138,14,1,1.79953387069148945e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(139,14,1,1.79953387069233846e+09,'installed','there is a node on sda that this server does not know: the machine starts from its disk');
INSERT INTO "events" VALUES(140,15,1,1.79953387069265866e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(141,15,1,1.79953387069290709e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(142,15,1,1.79953387069363713e+09,'installed','there is a node on sda that this server does not know: the machine starts from its disk');
INSERT INTO "events" VALUES(143,15,2,1.79953387069396257e+09,'approved','retry was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(144,15,2,1.79953387069399571e+09,'erase','what is on its disks was given up, at 192.0.2.9');
INSERT INTO "events" VALUES(145,15,2,1.79953387069429135e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(146,16,1,1.7995338706946032e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(147,16,1,1.79953387069477915e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(148,16,1,1.79953387070298933e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(149,16,1,1.79953387070383667e+09,'again','restarted in the middle of its installation; it begins again');
INSERT INTO "events" VALUES(150,16,1,1.79953387070929551e+09,'again','restarted in the middle of its installation; it begins again');
INSERT INTO "events" VALUES(151,16,1,1.79953387071785855e+09,'again','restarted in the middle of its installation; it begins again');
INSERT INTO "events" VALUES(152,16,1,1.79953387072545337e+09,'failed','restarted before it told that it is installed; its disk decides');
INSERT INTO "events" VALUES(153,16,1,1.79953387072582888e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(154,17,1,1.79953387072615098e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(155,17,1,1.79953387072634458e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(156,18,1,1.79953387072684311e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(157,18,1,1.79953387072701668e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(158,18,1,1.79953387072746968e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(159,19,1,1.79953387072776174e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(160,19,1,1.79953387072792625e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(161,19,1,1.79953387073180627e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(162,19,1,1.79953387073745703e+09,'failed','no disk');
INSERT INTO "events" VALUES(163,19,1,1.7995338707378323e+09,'held','hold was pressed, at 192.0.2.9');
INSERT INTO "events" VALUES(164,20,1,1.79953387073820686e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(165,20,1,1.79953387073839902e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(166,20,1,1.79953387074284601e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(167,21,1,1.79953387074346733e+09,'seen','seen for the first time, at 192.0.2.9');
INSERT INTO "events" VALUES(168,21,1,1.79953387074366617e+09,'approved','approved by the site file');
INSERT INTO "events" VALUES(169,21,1,1.79953387075184559e+09,'installing','got its answer, at 192.0.2.9');
INSERT INTO "events" VALUES(170,21,1,1.79953387075252318e+09,'news','plan made');
INSERT INTO "events" VALUES(171,21,1,1.79953387075275063e+09,'news','disks ready');
INSERT INTO "events" VALUES(172,21,1,1.79953387075301361e+09,'news','image unpacked');
INSERT INTO "events" VALUES(173,21,1,1.79953387075335216e+09,'installed','installed');
INSERT INTO "events" VALUES(174,21,1,1.79953387075375247e+09,'ready','ready');
INSERT INTO "events" VALUES(175,21,2,1.7995338707540853e+09,'approved','retry was pressed, at 192.0.2.9');
CREATE TABLE kits (
    cluster TEXT NOT NULL,
    node TEXT NOT NULL,
    answer TEXT NOT NULL,
    PRIMARY KEY (cluster, node)
) STRICT, WITHOUT ROWID;
CREATE TABLE logs (
    id INTEGER PRIMARY KEY,
    machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE,
    attempt INTEGER NOT NULL,
    at REAL NOT NULL,
    source TEXT NOT NULL,
    text TEXT NOT NULL,
    bytes INTEGER NOT NULL DEFAULT 0
) STRICT;
INSERT INTO "logs" VALUES(1,10,2,1.79953387063387131e+09,'installer','Büro',5);
INSERT INTO "logs" VALUES(2,11,2,1.79953387065346717e+09,'installer','Büro',5);
INSERT INTO "logs" VALUES(3,12,2,1.79953387067387604e+09,'installer','Büro',5);
INSERT INTO "logs" VALUES(4,19,1,1.79953387073730325e+09,'installer','Büro',5);
CREATE TABLE machines (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    state TEXT NOT NULL,
    boot TEXT NOT NULL,
    -- Counts up with each time that it is sent to install again.
    attempt INTEGER NOT NULL DEFAULT 1,
    -- Its table in the site file, once it got an answer by it: one machine each.
    site_machine TEXT UNIQUE,
    fqdn TEXT UNIQUE,
    serial TEXT NOT NULL DEFAULT '',
    uuid TEXT NOT NULL DEFAULT '',
    address TEXT NOT NULL DEFAULT '',
    identity TEXT,
    step TEXT NOT NULL DEFAULT '',
    percent INTEGER NOT NULL DEFAULT 0,
    reason TEXT NOT NULL DEFAULT '',
    seen_at REAL NOT NULL,
    changed_at REAL NOT NULL
) STRICT;
INSERT INTO "machines" VALUES(1,'ready','disk',1,NULL,'node1.example.org','SIM00001','51d00000-0000-4000-8000-000000000001','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00001", "uuid": "51d00000-0000-4000-8000-000000000001", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:01"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node1"}]}','ready',100,'',1.79953387044198322e+09,1.79953387050640702e+09);
INSERT INTO "machines" VALUES(2,'installed','disk',1,NULL,'node2.example.org','SIM00002','51d00000-0000-4000-8000-000000000002','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00002", "uuid": "51d00000-0000-4000-8000-000000000002", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:02"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node2"}]}','restart',70,'',1.79953387050679111e+09,1.79953387052227091e+09);
INSERT INTO "machines" VALUES(3,'failed','disk',1,NULL,'node3.example.org','SIM00003','51d00000-0000-4000-8000-000000000003','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00003", "uuid": "51d00000-0000-4000-8000-000000000003", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:03"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node3"}]}','',70,'no pool',1.79953387052254509e+09,1.79953387053843021e+09);
INSERT INTO "machines" VALUES(4,'held','hold',1,NULL,'node4.example.org','SIM00004','51d00000-0000-4000-8000-000000000004','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00004", "uuid": "51d00000-0000-4000-8000-000000000004", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:04"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node4"}]}','',70,'',1.79953387053875446e+09,1.79953387055384373e+09);
INSERT INTO "machines" VALUES(5,'approved','install',2,NULL,'node5.example.org','SIM00005','51d00000-0000-4000-8000-000000000005','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00005", "uuid": "51d00000-0000-4000-8000-000000000005", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:05"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node5"}]}','',0,'',1.79953387055419063e+09,1.79953387056768059e+09);
INSERT INTO "machines" VALUES(6,'approved','install',1,NULL,'node6.example.org','SIM00006','51d00000-0000-4000-8000-000000000006','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00006", "uuid": "51d00000-0000-4000-8000-000000000006", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:06"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node6"}]}','',0,'',1.79953387056798172e+09,1.7995338705790193e+09);
INSERT INTO "machines" VALUES(7,'approved','install',2,NULL,'node7.example.org','SIM00007','51d00000-0000-4000-8000-000000000007','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00007", "uuid": "51d00000-0000-4000-8000-000000000007", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:07"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node7"}]}','',0,'',1.79953387058072519e+09,1.79953387059159517e+09);
INSERT INTO "machines" VALUES(8,'held','hold',2,NULL,'node8.example.org','SIM00008','51d00000-0000-4000-8000-000000000008','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00008", "uuid": "51d00000-0000-4000-8000-000000000008", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:08"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node8"}]}','',0,'',1.79953387059191894e+09,1.79953387060323619e+09);
INSERT INTO "machines" VALUES(9,'approved','install',3,NULL,'node9.example.org','SIM00009','51d00000-0000-4000-8000-000000000009','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00009", "uuid": "51d00000-0000-4000-8000-000000000009", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:09"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node9"}]}','',0,'',1799533870.60354,1.79953387061467576e+09);
INSERT INTO "machines" VALUES(10,'failed','hold',2,NULL,'node10.example.org','SIM00010','51d00000-0000-4000-8000-00000000000a','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00010", "uuid": "51d00000-0000-4000-8000-00000000000a", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:0a"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node10"}]}','',0,'no disk',1.79953387061495685e+09,1.7995338706341629e+09);
INSERT INTO "machines" VALUES(11,'held','hold',2,NULL,'node11.example.org','SIM00011','51d00000-0000-4000-8000-00000000000b','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00011", "uuid": "51d00000-0000-4000-8000-00000000000b", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:0b"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node11"}]}','',5,'',1.79953387063453412e+09,1.79953387065386962e+09);
INSERT INTO "machines" VALUES(12,'failed','hold',2,NULL,'node12.example.org','SIM00012','51d00000-0000-4000-8000-00000000000c','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00012", "uuid": "51d00000-0000-4000-8000-00000000000c", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:0c"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node12"}]}','',10,'no disk',1.79953387065418744e+09,1.79953387067395734e+09);
INSERT INTO "machines" VALUES(13,'installing','disk',2,NULL,'node13.example.org','SIM00013','51d00000-0000-4000-8000-00000000000d','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00013", "uuid": "51d00000-0000-4000-8000-00000000000d", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:0d"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node13"}]}','',0,'',1.79953387067430567e+09,1.79953387069068908e+09);
INSERT INTO "machines" VALUES(14,'installed','disk',1,NULL,NULL,'SIM00014','51d00000-0000-4000-8000-00000000000e','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00014", "uuid": "51d00000-0000-4000-8000-00000000000e", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:0e"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node14"}]}','',70,'there is a node on sda that this server does not know: the machine starts from its disk',1.79953387069121575e+09,1.79953387069229245e+09);
INSERT INTO "machines" VALUES(15,'held','hold',2,NULL,NULL,'SIM00015','51d00000-0000-4000-8000-00000000000f','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00015", "uuid": "51d00000-0000-4000-8000-00000000000f", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:0f"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node15"}]}','',0,'',1.79953387069258689e+09,1.79953387069425249e+09);
INSERT INTO "machines" VALUES(16,'held','hold',1,NULL,'node14.example.org','SIM00016','51d00000-0000-4000-8000-000000000010','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00016", "uuid": "51d00000-0000-4000-8000-000000000010", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:10"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000}]}','',0,'',1.79953387069453167e+09,1.7995338707257862e+09);
INSERT INTO "machines" VALUES(17,'approved','install',1,NULL,NULL,'SIM00017','51d00000-0000-4000-8000-000000000011','192.0.2.9',NULL,'',0,'',1.79953387072607469e+09,1.79953387072630524e+09);
INSERT INTO "machines" VALUES(18,'held','hold',1,NULL,NULL,'SIM00018','51d00000-0000-4000-8000-000000000012','192.0.2.9',NULL,'',0,'',1.79953387072677087e+09,1.79953387072742915e+09);
INSERT INTO "machines" VALUES(19,'held','hold',1,NULL,'node15.example.org','SIM00019','51d00000-0000-4000-8000-000000000013','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00019", "uuid": "51d00000-0000-4000-8000-000000000013", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:13"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000}]}','',0,'',1.79953387072769117e+09,1.79953387073779129e+09);
INSERT INTO "machines" VALUES(20,'installing','disk',1,NULL,'node16.example.org','SIM00020','51d00000-0000-4000-8000-000000000014','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00020", "uuid": "51d00000-0000-4000-8000-000000000014", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:14"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000}]}','',0,'',1.79953387073812961e+09,1.79953387074276494e+09);
INSERT INTO "machines" VALUES(21,'approved','install',2,NULL,'node17.example.org','SIM00021','51d00000-0000-4000-8000-000000000015','192.0.2.9','{"$schema": {"version": "1.0"}, "product": {"fullname": "Slipway", "product": "slipway", "enable_btrfs": true}, "iso": {"release": "0.4.0", "isorelease": "1"}, "dmi": {"system": {"serial": "SIM00021", "uuid": "51d00000-0000-4000-8000-000000000015", "name": "Simulated"}, "baseboard": {}, "chassis": {}}, "network_interfaces": [{"link": "eno1", "mac": "52:54:00:00:00:15"}], "firmware": "uefi", "memory_mib": 2048, "cpu": {"model": "Simulated", "threads": 2}, "disks": [{"name": "sda", "size_bytes": 100000000000, "node": "node21"}]}','',0,'',1.79953387074338531e+09,1.79953387075401496e+09);
CREATE TABLE macs (
    mac TEXT NOT NULL,
    machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE,
    PRIMARY KEY (mac, machine)
) STRICT, WITHOUT ROWID;
INSERT INTO "macs" VALUES('52:54:00:00:00:01',1);
INSERT INTO "macs" VALUES('52:54:00:00:00:02',2);
INSERT INTO "macs" VALUES('52:54:00:00:00:03',3);
INSERT INTO "macs" VALUES('52:54:00:00:00:04',4);
INSERT INTO "macs" VALUES('52:54:00:00:00:05',5);
INSERT INTO "macs" VALUES('52:54:00:00:00:06',6);
INSERT INTO "macs" VALUES('52:54:00:00:00:07',7);
INSERT INTO "macs" VALUES('52:54:00:00:00:08',8);
INSERT INTO "macs" VALUES('52:54:00:00:00:09',9);
INSERT INTO "macs" VALUES('52:54:00:00:00:0a',10);
INSERT INTO "macs" VALUES('52:54:00:00:00:0b',11);
INSERT INTO "macs" VALUES('52:54:00:00:00:0c',12);
INSERT INTO "macs" VALUES('52:54:00:00:00:0d',13);
INSERT INTO "macs" VALUES('52:54:00:00:00:0e',14);
INSERT INTO "macs" VALUES('52:54:00:00:00:0f',15);
INSERT INTO "macs" VALUES('52:54:00:00:00:10',16);
INSERT INTO "macs" VALUES('52:54:00:00:00:11',17);
INSERT INTO "macs" VALUES('52:54:00:00:00:12',18);
INSERT INTO "macs" VALUES('52:54:00:00:00:13',19);
INSERT INTO "macs" VALUES('52:54:00:00:00:14',20);
INSERT INTO "macs" VALUES('52:54:00:00:00:15',21);
CREATE TABLE numbers (
    counter TEXT NOT NULL,
    value TEXT NOT NULL,
    machine INTEGER NOT NULL,
    PRIMARY KEY (counter, value),
    UNIQUE (counter, machine)
) STRICT, WITHOUT ROWID;
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.10',1);
INSERT INTO "numbers" VALUES('nodes','1',1);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.11',2);
INSERT INTO "numbers" VALUES('nodes','2',2);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.12',3);
INSERT INTO "numbers" VALUES('nodes','3',3);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.13',4);
INSERT INTO "numbers" VALUES('nodes','4',4);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.14',5);
INSERT INTO "numbers" VALUES('nodes','5',5);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.15',6);
INSERT INTO "numbers" VALUES('nodes','6',6);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.16',7);
INSERT INTO "numbers" VALUES('nodes','7',7);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.17',8);
INSERT INTO "numbers" VALUES('nodes','8',8);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.18',9);
INSERT INTO "numbers" VALUES('nodes','9',9);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.19',10);
INSERT INTO "numbers" VALUES('nodes','10',10);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.20',11);
INSERT INTO "numbers" VALUES('nodes','11',11);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.21',12);
INSERT INTO "numbers" VALUES('nodes','12',12);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.22',13);
INSERT INTO "numbers" VALUES('nodes','13',13);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.23',16);
INSERT INTO "numbers" VALUES('nodes','14',16);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.24',19);
INSERT INTO "numbers" VALUES('nodes','15',19);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.25',20);
INSERT INTO "numbers" VALUES('nodes','16',20);
INSERT INTO "numbers" VALUES('address 10.0.0.0/16','10.0.0.26',21);
INSERT INTO "numbers" VALUES('nodes','17',21);
CREATE TABLE pools (
    counter TEXT NOT NULL,
    lowest TEXT NOT NULL,
    next TEXT NOT NULL,
    PRIMARY KEY (counter, lowest)
) STRICT, WITHOUT ROWID;
INSERT INTO "pools" VALUES('address 10.0.0.0/16','10','27');
CREATE TABLE served (
    id INTEGER PRIMARY KEY,
    machine INTEGER NOT NULL,
    attempt INTEGER NOT NULL,
    at REAL NOT NULL,
    client TEXT NOT NULL,
    site_group TEXT,
    site_machine TEXT,
    digest TEXT NOT NULL,
    answer TEXT NOT NULL
) STRICT;
INSERT INTO "served" VALUES(1,1,1,1.79953387049533319e+09,'192.0.2.9',NULL,NULL,'96540dc843010928cefb382b05f34e2933817cefdea56350a7f6ca83bd9468b9','{
  "global": {
    "country": "at",
    "fqdn": "node1.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.10/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(2,2,1,1.79953387051102185e+09,'192.0.2.9',NULL,NULL,'7015631a49de91273c98cbe564ae4d1431fe13dfa5206e8e15a69f32a1f39a8c','{
  "global": {
    "country": "at",
    "fqdn": "node2.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.11/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(3,3,1,1.79953387053003144e+09,'192.0.2.9',NULL,NULL,'539000ea06262cddc9fa39d654571fb3f3d55c9f444b248ab546c5d529053553','{
  "global": {
    "country": "at",
    "fqdn": "node3.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.12/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(4,4,1,1.79953387054691267e+09,'192.0.2.9',NULL,NULL,'cdd4d72eb1ac35d1aac2682f545eaef9d7ef33e1f8994dbe4289177082e8b15c','{
  "global": {
    "country": "at",
    "fqdn": "node4.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.13/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(5,5,1,1.79953387056058263e+09,'192.0.2.9',NULL,NULL,'1221d5408844d6bcdbd0f95d7d0e6e073f51fb1cf107352f0cda44a723555b87','{
  "global": {
    "country": "at",
    "fqdn": "node5.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.14/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(6,6,1,1.79953387057200598e+09,'192.0.2.9',NULL,NULL,'4603df31dcb276502d4f66be7b074d8b45e5dfbbb1c76ea20d7042498a80454a','{
  "global": {
    "country": "at",
    "fqdn": "node6.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.15/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(7,7,1,1.79953387058895277e+09,'192.0.2.9',NULL,NULL,'b0759d3d5d347e8aca9a39d6a47a96fc4376db2ec39a8684a99ba433a9c1675c','{
  "global": {
    "country": "at",
    "fqdn": "node7.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.16/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(8,8,1,1799533870.59588,'192.0.2.9',NULL,NULL,'f79837adaf56a284eb02a130004628be5001c0f4b5a1094ebc74766858f5526e','{
  "global": {
    "country": "at",
    "fqdn": "node8.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.17/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(9,9,1,1799533870.61168,'192.0.2.9',NULL,NULL,'e2024cfd6b2cdb5f1825e56756bdeeedea63b024ccc31ea0497369407d69eea3','{
  "global": {
    "country": "at",
    "fqdn": "node9.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.18/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(10,10,1,1.7995338706231935e+09,'192.0.2.9',NULL,NULL,'e74e5659aa84480d1ef1ba19a1d3609928d8f2415fa714c22f6fb9514366676c','{
  "global": {
    "country": "at",
    "fqdn": "node10.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.19/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(11,10,2,1.7995338706329441e+09,'192.0.2.9',NULL,NULL,'bd1f93733512c9fb4a941e414e44cb6397166494f3a32b6173395bad327b3375','{
  "global": {
    "country": "at",
    "fqdn": "node10.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.19/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(12,11,1,1.79953387064321351e+09,'192.0.2.9',NULL,NULL,'cb05ce4bf1fc001b569baf17722f98ab4d12bc112779a59da426a2323b08e385','{
  "global": {
    "country": "at",
    "fqdn": "node11.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.20/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(13,11,2,1.79953387065237379e+09,'192.0.2.9',NULL,NULL,'54b1ac5f44aa12e282de96df63fd5838e2230754579c9b69dba0ed6009e00aca','{
  "global": {
    "country": "at",
    "fqdn": "node11.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.20/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(14,12,1,1.7995338706622529e+09,'192.0.2.9',NULL,NULL,'187fc54d075a449ed91d8a4e67bfa704f8c5e7792e79c47881e3467a677dedec','{
  "global": {
    "country": "at",
    "fqdn": "node12.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.21/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(15,12,2,1.79953387066842389e+09,'192.0.2.9',NULL,NULL,'9503c6121578533f2c0b7a91c7f3dc89a52333da3b1931a683fd9c274f1fe8c7','{
  "global": {
    "country": "at",
    "fqdn": "node12.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.21/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(16,13,1,1.79953387067822599e+09,'192.0.2.9',NULL,NULL,'34aee6d08668606b251d646260fa55d13511589b5efd7d2854d38840569cfbc7','{
  "global": {
    "country": "at",
    "fqdn": "node13.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.22/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(17,13,2,1.79953387069044733e+09,'192.0.2.9',NULL,NULL,'9ab0bc85f25dc598b68193575265d6304e0566f852bc4e103c4097c29855f6cc','{
  "global": {
    "country": "at",
    "fqdn": "node13.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.22/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(18,16,1,1.79953387070267343e+09,'192.0.2.9',NULL,NULL,'2845640b60556ff921e68df1cbc67ecb376097523cccc260cb0eeae13f44e279','{
  "global": {
    "country": "at",
    "fqdn": "node14.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.23/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(19,16,1,1.79953387070749974e+09,'192.0.2.9',NULL,NULL,'cf1af3a33980f0cbf6fadccd744edb18e668883ea749d5af630a804714663b6d','{
  "global": {
    "country": "at",
    "fqdn": "node14.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********",
    "reboot-on-error": true
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.23/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "unfinished"
}');
INSERT INTO "served" VALUES(20,16,1,1799533870.71691,'192.0.2.9',NULL,NULL,'e3caf24ad455a7c1934696e1ac3cc40dd58bf13620150ed501f5c1989aad5f44','{
  "global": {
    "country": "at",
    "fqdn": "node14.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********",
    "reboot-on-error": true
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.23/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "unfinished"
}');
INSERT INTO "served" VALUES(21,16,1,1.79953387072143054e+09,'192.0.2.9',NULL,NULL,'75808654b3ed49b88bdbc8a7955d2308e1560bc3a168abcc97d057abac89c82b','{
  "global": {
    "country": "at",
    "fqdn": "node14.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********",
    "reboot-on-error": true
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.23/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "unfinished"
}');
INSERT INTO "served" VALUES(22,19,1,1.79953387073149108e+09,'192.0.2.9',NULL,NULL,'d68b46447c3edafb61628b302556929a0545ddb9d9ac72b2fb72762754b198a5','{
  "global": {
    "country": "at",
    "fqdn": "node15.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.24/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(23,20,1,1.79953387074237251e+09,'192.0.2.9',NULL,NULL,'d6be0e54108710340abe00c61225bf454e7377d1c957dca635ad4b4a3ad61cfa','{
  "global": {
    "country": "at",
    "fqdn": "node16.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.25/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
INSERT INTO "served" VALUES(24,21,1,1.79953387075153327e+09,'192.0.2.9',NULL,NULL,'e11de8f1fa6b346db087d1c0bb6a3da2d97192f645292b93450f39925f42327a','{
  "global": {
    "country": "at",
    "fqdn": "node17.example.org",
    "keyboard": "de",
    "mailto": "admin@example.org",
    "timezone": "Europe/Vienna",
    "root-password": "**********"
  },
  "network": {
    "source": "from-answer",
    "cidr": [
      "10.0.0.26/16"
    ],
    "dns": [
      "10.0.0.1"
    ],
    "gateway": [
      "10.0.0.1"
    ]
  },
  "disk-setup": {
    "disk-list": [
      "sda"
    ],
    "filesystem": "ext4"
  },
  "webhook": {
    "url": "https://192.0.2.1/events",
    "cert-fingerprint": "0000000000000000000000000000000000000000000000000000000000000000",
    "token": "**********"
  },
  "wipe": "selected"
}');
CREATE TABLE tokens (
    digest TEXT PRIMARY KEY,
    machine INTEGER NOT NULL REFERENCES machines (id) ON DELETE CASCADE,
    attempt INTEGER NOT NULL,
    kind TEXT NOT NULL CHECK (kind IN ('answer', 'events')),
    made_at REAL NOT NULL,
    used_at REAL,
    closed INTEGER NOT NULL DEFAULT 0
) STRICT, WITHOUT ROWID;
INSERT INTO "tokens" VALUES('02aa1bbb4bb4e90c317a9d8887cd379a5a5480b858dbc3f403ce82b548bab1f7',9,1,'answer',1.79953387060390472e+09,1.79953387061219668e+09,1);
INSERT INTO "tokens" VALUES('04f199cdd37eb7d5a6593182a834984fdf13bb1ae4abe6288df28a27b4d53b71',13,2,'events',1.799533870683429e+09,NULL,0);
INSERT INTO "tokens" VALUES('05407f6618134791969293a633df9a476e633b30e20cd8f5b90814ef6df45a55',7,1,'events',1.79953387058192896e+09,1.79953387059117889e+09,0);
INSERT INTO "tokens" VALUES('06cfe57d368d7d56714c57f30b603e5a47d433038374b982c4335b6dfac6496e',2,1,'events',1.7995338705073409e+09,NULL,0);
INSERT INTO "tokens" VALUES('075842b9832dd26b470a03d9ed240fb85212c5989852f8d6c55f118c982c77ca',18,1,'events',1.79953387072713708e+09,NULL,0);
INSERT INTO "tokens" VALUES('08c9e58fe15ee48c516cd6d2c15b2321fc9f92f026c982f6597b4eac1d9b7a6c',1,1,'events',1.7995338704497888e+09,1.79953387050627064e+09,0);
INSERT INTO "tokens" VALUES('0cd2e9e1ea008e9b2e705d6a6599db8d55b7d2b1b4e11b73ce631bf3887347ee',10,2,'events',1.79953387062620449e+09,NULL,0);
INSERT INTO "tokens" VALUES('0e0043dd7b78a16a5ac225b48cf2022188119340b0c23aefcbc9d3a719eff1c4',1,1,'answer',1.79953387044326829e+09,1.79953387049606537e+09,1);
INSERT INTO "tokens" VALUES('109e0ffa33c0fb264d4257a1a678e2d066928b2139eded6fc5230391e0bd3375',12,1,'answer',1.7995338706545372e+09,1.79953387066275978e+09,1);
INSERT INTO "tokens" VALUES('125c4c9e459c96d782d0198f7c713759d98efc32c954834758cbd7f41f1ccbb3',21,1,'events',1.79953387074380636e+09,NULL,0);
INSERT INTO "tokens" VALUES('12f36f51bcbe459ad0c481b712a14963da1066bae6200391b7368119638746aa',21,1,'answer',1.79953387074376583e+09,1.79953387075205802e+09,1);
INSERT INTO "tokens" VALUES('146ea7f52974cbeb2e2a21b0e1cc0f48056da09c3c8a36cae5aa41b3b2199c1f',15,1,'answer',1.7995338706929903e+09,NULL,0);
INSERT INTO "tokens" VALUES('14872f7670216bbddbdec86a2d2eaec847c0f706f60fe5a7258ec1b72e2c9a85',16,1,'events',1.79953387069554519e+09,NULL,0);
INSERT INTO "tokens" VALUES('224adf82f4e19703ad0570aae5b0f3588ddfa94a3c5f5102cfca3be4c349b01a',10,1,'events',1.79953387061537361e+09,NULL,0);
INSERT INTO "tokens" VALUES('245247542e5d9818880596b43954d1e899a0c4ce8c28c47182b2698f77bb0a87',13,1,'answer',1.79953387067466187e+09,1.79953387067874097e+09,1);
INSERT INTO "tokens" VALUES('25575d2551257390308a966baed87e5246a8527ad9d3ddc264622789a0b59d17',19,1,'events',1.79953387072805285e+09,NULL,0);
INSERT INTO "tokens" VALUES('2ee3761967a1143afdd9a5f1675eebc98d550d2ea36679e912ddde117bfca85c',3,1,'events',1799533870.52362,1.79953387053837442e+09,0);
INSERT INTO "tokens" VALUES('3373409a453e8cfa0feab06a5396008d5ff4f2bf44a8b47dd09d5db28d971fc2',2,1,'events',1.79953387050799775e+09,1.79953387052202343e+09,0);
INSERT INTO "tokens" VALUES('3549fc5a2bf2bdd2edd54e5220011f37ba2871273d6c54392c9a02901c8266ac',10,2,'answer',1799533870.62616,1.79953387063341212e+09,1);
INSERT INTO "tokens" VALUES('35e1853544ebc61231ce271791a414a4fea8a0440ddea40c7fdeecdb447e020a',9,1,'events',1.79953387060394668e+09,NULL,0);
INSERT INTO "tokens" VALUES('3688c2af9a886b7f1971b7b334dd4e8082d5b64cb1e993d3c19b1eadf5981fa9',16,1,'answer',1.79953387070408606e+09,1.79953387070774436e+09,0);
INSERT INTO "tokens" VALUES('3a59cf26af67d155614241a2178d3cb565782c5acb5b803e4b776ed3a796f365',16,1,'events',1.79953387071009159e+09,NULL,0);
INSERT INTO "tokens" VALUES('419efbc6d6bd2ff22648d754fd0ba29742b814b2719394163caeb2a4515644e7',11,1,'events',1.79953387063585495e+09,1.79953387064526414e+09,0);
INSERT INTO "tokens" VALUES('45535595a688aa3045add8943f5017eb47cc42a75b410eef96d09772cbffc3df',6,1,'events',1.79953387056911897e+09,1.79953387057836341e+09,0);
INSERT INTO "tokens" VALUES('470d3d5e229bb90b4832df1f0caff9bea0a248e38f2a7e4e4c0a3bc7d49ee15f',12,2,'answer',1.7995338706651988e+09,1.79953387066873264e+09,1);
INSERT INTO "tokens" VALUES('4a7a1ab23ceae988fa67d2087770c9457ba3802116cfb1f45cc1d872f4619e27',13,1,'events',1.79953387067533016e+09,1.79953387068186879e+09,0);
INSERT INTO "tokens" VALUES('53e6dedb6d5edd476533d6e1c8610593cfa74b32828220e24ea84ec0df418400',10,2,'events',1.79953387062675619e+09,1.79953387063380837e+09,0);
INSERT INTO "tokens" VALUES('589dc9a807993aeb378e7afa80bf9fd03a92ea70cfcb961d476ebb77853dd187',10,1,'events',1.79953387061592864e+09,1.79953387062526488e+09,0);
INSERT INTO "tokens" VALUES('594a145a3c5e1ea7818fa9e3fb95f18d728122ec1f675e814b1c79d45df056ea',5,1,'events',1.79953387055759024e+09,1.79953387056697893e+09,0);
INSERT INTO "tokens" VALUES('5bcd7f39fc86fc668198f18827c84e4bee5b85eb611b01b3216430772937914d',8,1,'events',1.79953387059300065e+09,1.79953387060249018e+09,0);
INSERT INTO "tokens" VALUES('5bf9a1e8cefc2797e57dcf6dcae30e00489d9f587e8cfb25e368e2418ef1db35',6,1,'events',1.79953387056843304e+09,NULL,0);
INSERT INTO "tokens" VALUES('5c6e6fbe49aac7e2f18c9ff2ece8da70a29a6980190cb47b2f7fad29e99ec1ec',10,1,'answer',1.79953387061533379e+09,1.79953387062373685e+09,1);
INSERT INTO "tokens" VALUES('5cb20f0d59699948dd3ae01bf392cf569438a23a347848e56153cdde4a2fef41',13,1,'events',1.79953387067470264e+09,NULL,0);
INSERT INTO "tokens" VALUES('5ffda831f7a6049180bfe7629a222c422b3dcb0c5b23689507eb65cb02ed82d8',21,1,'events',1.79953387074439764e+09,1.79953387075365519e+09,0);
INSERT INTO "tokens" VALUES('60862b7e792bc4e66876b86c39acbb8594cabcffc4dbbd26e8bf7e26efcf9b60',5,1,'events',1.79953387055461215e+09,NULL,0);
INSERT INTO "tokens" VALUES('60b82d6bf22aee9d4dda3bde6c333572fb45cc1defcb534d4feedb64d3314fc6',16,1,'events',1.79953387070953941e+09,NULL,0);
INSERT INTO "tokens" VALUES('61a5ef1a0c83e3bbfb2563c2e7535f6b911d177c4adc5a2225c61801dc38c209',8,1,'events',1.79953387059235429e+09,NULL,0);
INSERT INTO "tokens" VALUES('623c541e090a2eeaeea0f8acdbfb3087381a6da2bf1b0baa81d220297dab5c7f',6,1,'answer',1.79953387056839036e+09,1.7995338705725677e+09,1);
INSERT INTO "tokens" VALUES('63a754d48aa64f9df66ac3fd32133b9ddcfb5e74cb3a75f3e9e15772dd5839de',13,2,'answer',1.79953387068277859e+09,1.79953387069079351e+09,0);
INSERT INTO "tokens" VALUES('764cc952c52125e9b500b4e9d89b17836e568d9c639b897bcad1c394d840dd94',20,1,'events',1.79953387073946213e+09,NULL,0);
INSERT INTO "tokens" VALUES('78ec752bc19a4389fb37b3450421eb7baeca4055f26cc58a49d9e7e66f8a58d0',16,1,'events',1.79953387070413899e+09,NULL,0);
INSERT INTO "tokens" VALUES('7b6b84316bdf1e4b21e173086f405a8d7e53fa2f0b1c0d51268c0e0474eadc58',14,1,'answer',1.79953387069159674e+09,NULL,0);
INSERT INTO "tokens" VALUES('824ae6614d32cb1fcd0959c33d6aa566f545034792fd3c29fd1b2510b276b8c3',12,1,'events',1.79953387065516257e+09,1.79953387066424679e+09,0);
INSERT INTO "tokens" VALUES('8b9829f8a7e667edea8e001bc6b154749510feae6b7d355797dbfdb0c9dadd8f',16,1,'answer',1.79953387069485878e+09,1.79953387070321106e+09,0);
INSERT INTO "tokens" VALUES('8cb4b7b62abe6feae631ed9a2e428c0fe7200101ac3b80a80469b1169a7b9e49',11,1,'events',1.79953387063495802e+09,NULL,0);
INSERT INTO "tokens" VALUES('9093fd19ef660b43b01aa84fa0bb1fca8c5844b0824b131fc9ac47bdddfd8116',5,1,'answer',1.79953387055456519e+09,1.79953387056540107e+09,1);
INSERT INTO "tokens" VALUES('916ddfffb97c2976b617050f3f453d2e918f37adeaadb2fae2f1f08ef07352fa',1,1,'events',1.79953387044338941e+09,NULL,0);
INSERT INTO "tokens" VALUES('9462ebabc8f6401402642af5e8b4f450897b7fa2d4982074e68d8b67917ee265',11,1,'answer',1.79953387063491296e+09,1.79953387064373755e+09,1);
INSERT INTO "tokens" VALUES('9798e465908f47c05b623c4647f54f896234d19ddb65eba02da9ef5100317864',15,1,'events',1.79953387069302916e+09,NULL,0);
INSERT INTO "tokens" VALUES('981b1c43a529c717d0a5dea855bdac97cc5c7530505a52718882b6a68a483378',8,1,'answer',1.79953387059231448e+09,1.7995338705964241e+09,1);
INSERT INTO "tokens" VALUES('999d634b48b860c361e376a21527d8d56045bc0e7a0b1e1d9140519b5ab16379',4,1,'answer',1.79953387053913617e+09,1.7995338705474472e+09,1);
INSERT INTO "tokens" VALUES('9c86554885e1f2fd90a59a9e054bb1a60bd8de67dd46e5fd949027ff6717198c',16,1,'events',1.79953387071862292e+09,NULL,0);
INSERT INTO "tokens" VALUES('9df7129233fb4ef0a94a4ff1769d70511fed0bb46a88939f94e8d6bd2d74e32f',7,1,'events',1.79953387058127641e+09,NULL,0);
INSERT INTO "tokens" VALUES('a5e289344d08d3ecc864c4c2aeba4a9d9961c4b94cba39da5bd25b07cd7f4b6d',17,1,'events',1.79953387072651791e+09,NULL,0);
INSERT INTO "tokens" VALUES('a715f7ee75afecced6dae9b08e3c16019e6a9607ba92aebdaade79ac9a539122',16,1,'events',1.79953387070467901e+09,NULL,0);
INSERT INTO "tokens" VALUES('aef0a88fa4d50a1e5980ffb0607f335a0b525cd37f241ada781d491ff6d665e3',11,2,'answer',1.79953387064616966e+09,1.79953387065274929e+09,1);
INSERT INTO "tokens" VALUES('b10f089b7ca8e5421271d1609c404b770d654e83749e64b1c3a43fe89717cdcb',20,1,'answer',1.79953387073853731e+09,1.79953387074289751e+09,0);
INSERT INTO "tokens" VALUES('b5110e694530f7acd39c77bb7f292e2d50a85d156794239de81cfaa296dfef6e',14,1,'events',1.79953387069163894e+09,NULL,0);
INSERT INTO "tokens" VALUES('b6daa241bab90ffe2bd59ca22384600d7f53c82c0fa578e64c691cac822afbbf',12,2,'events',1.79953387066528391e+09,NULL,0);
INSERT INTO "tokens" VALUES('badbf4235cfb316b152a068505979814714ed4d97c71794130b62b99e81a3a4a',2,1,'answer',1.79953387050729584e+09,1.79953387051152157e+09,1);
INSERT INTO "tokens" VALUES('c04ff231546419e8f9fd44c518caa4a02aa1ebe36fe7d4a26788006aa3491464',3,1,'answer',1.79953387052291727e+09,1.79953387053060865e+09,1);
INSERT INTO "tokens" VALUES('c1a422e786b48689ab5f35cf60e77a886beae6f34278dae7be953f1e17f62c4d',16,1,'events',1.7995338707181065e+09,NULL,0);
INSERT INTO "tokens" VALUES('c3f2f068c76dec3b2ddc8929cfee0c703d388f84179e41d80b1d58608ce179de',20,1,'events',1.79953387073858284e+09,NULL,0);
INSERT INTO "tokens" VALUES('c463405db95238d4c11bc3d550658cb516858a7f0e99f043c1eeb4ce04c0e123',18,1,'answer',1799533870.7271,NULL,0);
INSERT INTO "tokens" VALUES('c80e9f2f2b1ffd2621657cdd0c775fb2258fcd660ca6c0f4daedd4b9c452f8c7',12,1,'events',1.7995338706545763e+09,NULL,0);
INSERT INTO "tokens" VALUES('c895db045ff612d35bb4891c8f71cfb5fab815e365449ae758d91576ffd1afa9',4,1,'events',1.79953387053976631e+09,1.7995338705532968e+09,0);
INSERT INTO "tokens" VALUES('c927057700e0f44e34dc8f7f883702818fb5efa6684ffc788b22b2f85e06213d',3,1,'events',1.79953387052296257e+09,NULL,0);
INSERT INTO "tokens" VALUES('ca5ab00ed392cae2e7e0c47e792a71f30558894cda1ef49929f8a85f17dcc29b',16,1,'answer',1.79953387071803092e+09,1.79953387072169613e+09,0);
INSERT INTO "tokens" VALUES('cf751f10872764965fbe4651a0b7a7981bfc1fadee9c1f30f4ef8f12f8aaa209',11,2,'events',1.79953387064677143e+09,1.79953387065341234e+09,0);
INSERT INTO "tokens" VALUES('d034de87221e45baae9b9a82d833c2244bc835e7f6d3c9f8b7b8ea20480c4d2c',16,1,'answer',1.79953387070948839e+09,1.79953387071729588e+09,0);
INSERT INTO "tokens" VALUES('d495ba34f22278ed881e8deb84bb102ccec6fbcbe565e150f8d4f2cf48fd32ec',16,1,'events',1.79953387069493937e+09,NULL,0);
INSERT INTO "tokens" VALUES('d7314dadd06e4e479ae84161f86bbedea4dbdd77b303d52dd01b417b7d47b6a2',13,2,'events',1.79953387068285918e+09,NULL,0);
INSERT INTO "tokens" VALUES('d73faaffabc5d77ad61fbc1bec78bb0ac475fde5556bbf7d54a67fa72e74fbd5',17,1,'answer',1.79953387072647285e+09,NULL,0);
INSERT INTO "tokens" VALUES('dcfb57ff1b4014e0a7575db049a1f48d479e9a9ae0fe60a6db9e01e1bcd1b260',9,1,'events',1.79953387060455083e+09,1.79953387061367392e+09,0);
INSERT INTO "tokens" VALUES('e16e594a0ecc07248cabf57cb0e68f88f4a1478c9041bb5f5f7fa4afbd4cbb25',7,1,'answer',1.79953387058123087e+09,1.7995338705896306e+09,1);
INSERT INTO "tokens" VALUES('eaa2fd8f3bbe3bdfe69c7ee91bb57e385f00cb0d9ac3be5790ac21632e3ab925',11,2,'events',1.79953387064622855e+09,NULL,0);
INSERT INTO "tokens" VALUES('ed4928847593fe8d39b20e3507b2266a885d8ef89c6332ebaf878cbd0bf3ea0f',4,1,'events',1.7995338705391767e+09,NULL,0);
INSERT INTO "tokens" VALUES('ef98cd1aa534ba0fe05f8fb17d9fc1398158fa27732a2f5a2460e197dafc29c0',19,1,'answer',1.7995338707279973e+09,1.799533870731992e+09,1);
INSERT INTO "tokens" VALUES('f6d254d465c779d16cf2a245cb827e48b3ce99e2bdc7b74c03c25acf773b41e2',19,1,'events',1.79953387072864747e+09,1.79953387073720645e+09,0);
INSERT INTO "tokens" VALUES('f6ea4a60dda3ebca5e37ab55f6d14a42ecb009bc2fee4c7f13a7c3f1226fae03',12,2,'events',1.79953387066583585e+09,1.79953387067382526e+09,0);
CREATE INDEX macs_of_machine ON macs (machine);
CREATE INDEX tokens_of_machine ON tokens (machine, attempt);
CREATE INDEX served_to_machine ON served (machine, attempt);
CREATE INDEX events_of_machine ON events (machine, id);
CREATE INDEX logs_of_machine ON logs (machine, id);
CREATE INDEX new_machines ON machines (state = 'approved', id)
    WHERE state IN ('seen', 'approved') AND attempt = 1;
CREATE INDEX numbers_by_size ON numbers (counter, CAST(value AS INTEGER));
CREATE INDEX numbers_of_machine ON numbers (machine);
CREATE INDEX addresses_of_machine ON addresses (machine);
CREATE INDEX sizes_of_logs ON logs (id, bytes);
DELETE FROM "sqlite_sequence";
INSERT INTO "sqlite_sequence" VALUES('machines',21);
COMMIT;
PRAGMA user_version = 3;
